# SPDX-License-Identifier: Apache-2.0
"""A Sentinel client of redis-py; see failover.py."""

import json
import sys

import redis

settings = json.loads(sys.argv[1])
options = {'username': settings['username'], 'password': settings['password'], 'socket_timeout': 5,
           'ssl': True, 'ssl_ca_certs': settings['ca']}
nodes = [(node['host'], node['port']) for node in settings['sentinels']]
client = redis.Sentinel(nodes, min_other_sentinels=2, sentinel_kwargs=options, **options).master_for('kvd')
for key in map(bytes.strip, sys.stdin.buffer):
    try:
        client.set(key, key)
        assert client.get(key) == key
        print(client.info('server')['tcp_port'], flush=True)
    except redis.RedisError as why:
        print(f'error {why!r}', flush=True)
