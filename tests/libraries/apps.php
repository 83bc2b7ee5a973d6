<?php
// SPDX-License-Identifier: Apache-2.0
// PHP's sessions on phpredis, with locking or without; see outage.py. Each request makes its own connection.
set_error_handler(fn (int $level, string $text) => throw new ErrorException($text));
ini_set('session.save_handler', 'redis');
ini_set('session.use_cookies', '0');
ini_set('session.cache_limiter', '');
ini_set('redis.session.locking_enabled', $argv[1] === 'phpredis-locking' ? '1' : '0');
ini_set('redis.session.lock_expire', '600');

function request(string $url, string $id, callable $page)
{
    ['host' => $host, 'port' => $port, 'path' => $path] = parse_url($url);
    session_save_path("tcp://$host:$port?database=" . substr($path, 1));
    session_id($id);
    session_start();
    try {
        return $page();
    } finally {
        session_write_close();
    }
}

$verbs = [
    'login' => fn ($url, $user) => request($url, request($url, '', 'session_id'), function () use ($user) {
        session_regenerate_id(true);
        $_SESSION['user'] = $user;
        return session_id();
    }),
    'view' => fn ($url, $id) => request($url, $id, fn () => $_SESSION['user'] ?? null),
    'change' => fn ($url, $id, $user) => request($url, $id, fn () => isset($_SESSION['user']) && $_SESSION['user'] = $user),
    'logout' => fn ($url, $id) => request($url, $id, 'session_destroy'),
];

while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    try {
        $answer = 'ok ' . json_encode($verbs[$words[1]]($words[0], ...array_slice($words, 2)));
    } catch (Throwable $why) {
        $answer = 'error ' . json_encode($why->getMessage());
    }
    fwrite(STDOUT, "$answer\n"); // no session starts after an echo
}
