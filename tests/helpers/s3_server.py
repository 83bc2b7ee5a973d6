# SPDX-License-Identifier: Apache-2.0
"""A strict S3 server in memory, on loopback, that checks Signature Version 4 and misbehaves on request."""

import base64
import collections
import contextlib
import hashlib
import hmac
import http.server
import re
import threading
import urllib.parse
from xml.sax.saxutils import escape

ACCESS_KEY, SECRET_KEY, SESSION_TOKEN = 'test-access', 'test/secret+key', 'test/session+token=='
BUCKET, REGION, PAGE = 'backups', 'eu-test-1', 3
AUTHORIZATION = re.compile(r'AWS4-HMAC-SHA256 Credential=([^/]+)/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)')


def quote(text):
    return urllib.parse.quote(text, safe='')


def sign(key, text):
    return hmac.digest(key, text.encode(), 'sha256')


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def handle(self):
        with contextlib.suppress(OSError):  # clients are killed
            super().handle()

    def is_signed(self, path, query):
        given = AUTHORIZATION.fullmatch(self.headers.get('Authorization', ''))
        if not given or self.headers['x-amz-security-token'] not in self.server.tokens:
            return False
        access, scope, names, signature = given.groups()
        date = self.headers['x-amz-date']
        needed = {'host', *(name.lower() for name in self.headers if name.lower().startswith('x-amz-'))}
        if (access, scope) != (ACCESS_KEY, f'{date[:8]}/{REGION}/s3/aws4_request') or needed - {*names.split(';')}:
            return False
        request = '\n'.join([self.command, urllib.parse.quote(path),
                             '&'.join(f'{quote(name)}={quote(query[name])}' for name in sorted(query)),
                             *(f'{name}:{self.headers[name].strip()}' for name in names.split(';')), '', names,
                             self.headers.get('x-amz-content-sha256', '')])
        key = b'AWS4' + SECRET_KEY.encode()
        for part in scope.split('/'):
            key = sign(key, part)
        text = '\n'.join(['AWS4-HMAC-SHA256', date, scope, hashlib.sha256(request.encode()).hexdigest()])
        return sign(key, text).hex() == signature

    def listing(self, query):
        """The first page is empty, as it may be in a bucket with versions. Tokens need escaping."""
        prefix, after, page = query['prefix'], query.get('start-after', ''), []
        if 'continuation-token' in query:
            after = base64.b64decode(query['continuation-token'].removeprefix('+/&= ')).decode()
        left = [(key, data) for key, data in sorted(self.server.objects.copy().items())
                if key.startswith(prefix) and key > after]
        if 'continuation-token' in query and left:
            page, left = left[:PAGE], left[PAGE:]
            after = page[-1][0]
            self.server.seen['page'] += 1
        token = escape('+/&= ' + base64.b64encode(after.encode()).decode())
        return ''.join([
            '<?xml version="1.0"?><ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">',
            f'<IsTruncated>{"true" if left else "false"}</IsTruncated>',
            f'<NextContinuationToken>{token}</NextContinuationToken>' if left else '',
            *(f'<Contents><Key>{escape(key)}</Key><Size>{len(data)}</Size></Contents>' for key, data in page),
            '</ListBucketResult>']).encode()

    def execute(self, path, query, body):
        bucket, _, key = path[1:].partition('/')
        if self.command == 'POST':
            return self.server.sts(dict(urllib.parse.parse_qsl(body.decode())))
        if not self.is_signed(path, query):
            return error(403, 'SignatureDoesNotMatch')
        if self.headers['x-amz-content-sha256'] != hashlib.sha256(body).hexdigest():
            return error(400, 'XAmzContentSHA256Mismatch')
        if bucket != BUCKET:
            return error(404, 'NoSuchBucket')
        if refusal := self.server.rule(self, key, body):
            return refusal
        if self.command == 'PUT':
            if self.headers['Content-MD5'] != base64.b64encode(hashlib.md5(body).digest()).decode():
                return error(400, 'InvalidRequest')  # as with Object Lock
            if self.headers['If-None-Match'] == '*' and self.server.objects.setdefault(key, body) is not body:
                return error(412, 'PreconditionFailed')
            self.server.objects[key] = body
            return 200, b''
        if self.command == 'DELETE':
            self.server.objects.pop(key, None)
            return 204, b''
        if query.get('list-type') == '2':
            return 200, self.listing(query)
        data = self.server.objects.get(key)
        return error(404, 'NoSuchKey') if data is None else (200, data)

    def respond(self):
        body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
        url = urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        fault = self.server.next_fault()
        if fault in (503, 403):
            code, reply = error(fault, 'SlowDown' if fault == 503 else 'AccessDenied')
        else:
            code, reply = self.execute(urllib.parse.unquote(url.path), query, body)
        self.close_connection = fault in ('stall', 'cut')
        if self.close_connection and not reply:  # the request was executed, and its response is lost
            self.rfile.read(fault == 'stall')
            return
        self.send_response(code)
        if code == 307:
            self.send_header('Location', reply.decode())
        if not (fault == 'cut' and query):  # a listing that is cut has no length that would tell
            self.send_header('Content-Length', str(len(reply)))
        self.end_headers()
        self.wfile.write(reply[:len(reply) // 2] if self.close_connection else reply)
        self.rfile.read(fault == 'stall')  # until the client gives up

    do_GET = do_PUT = do_DELETE = do_POST = respond


def error(code, name):
    return code, f'<Error><Code>{name}</Code><Message>As the test wishes</Message></Error>'.encode()


class S3Server(http.server.ThreadingHTTPServer):
    """The next requests meet `faults` (503, 403, 'stall', 'cut' or None), and later ones `standing`.

    `rule(request, key, body)` may return another response to a signed request, and `sts(form)` responds to a POST.
    """

    def __init__(self, port=0):
        super().__init__(('127.0.0.1', port), Handler)
        self.objects, self.faults, self.standing, self.seen = {}, collections.deque(), None, collections.Counter()
        self.tokens, self.rule, self.sts = {SESSION_TOKEN}, lambda *_: None, lambda _: error(403, 'AccessDenied')
        self.environment = {'AWS_ENDPOINT_URL': f'http://127.0.0.1:{self.server_port}', 'AWS_REGION': REGION,
                            'AWS_ACCESS_KEY_ID': ACCESS_KEY, 'AWS_SECRET_ACCESS_KEY': SECRET_KEY,
                            'AWS_SESSION_TOKEN': SESSION_TOKEN}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def next_fault(self):
        try:
            fault = self.faults.popleft()
        except IndexError:
            fault = self.standing
        self.seen[fault] += 1
        return fault
