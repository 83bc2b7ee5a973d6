# SPDX-License-Identifier: Apache-2.0
"""Requests to a node's HTTP port."""

import base64
import os


def address(c):
    with open(os.path.join(c.dir, 'http'), encoding='utf-8') as file:
        return file.read().split()[0]


def basic(name, password=None):
    return 'Basic ' + base64.b64encode(f'{name}:{password or name + " secret"}'.encode()).decode()


def get(link, path, authorization=None):
    link.request('GET', path, headers={'Authorization': authorization} if authorization else {})
    answer = link.getresponse()
    answer.text = answer.read().decode()
    return answer
