<?php
// SPDX-License-Identifier: Apache-2.0
// The trials of PHP libraries, all on phpredis; see libraries.py.
error_reporting(E_ALL & ~E_DEPRECATED);
ini_set('display_errors', 'stderr');

const TTL = 600; // seconds; longer than the whole test

class Wrong extends Exception
{
}

function expect($got, $expected): void
{
    if ($got !== $expected) {
        throw new Wrong('got ' . json_encode($got) . ', expected ' . json_encode($expected));
    }
}

function connect(string $url): Redis
{
    $redis = new Redis();
    $redis->connect(parse_url($url, PHP_URL_HOST), parse_url($url, PHP_URL_PORT));
    return $redis;
}

// As in a PHP application, each request makes its own connection.
function laravel(string $url): Illuminate\Cache\Repository
{
    require_once 'Illuminate/autoload.php';
    $redis = new Illuminate\Redis\RedisManager(new Illuminate\Container\Container(), 'phpredis', ['default' => [
        'host' => parse_url($url, PHP_URL_HOST), 'port' => parse_url($url, PHP_URL_PORT), 'database' => 1]]);
    return new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, 'app'));
}

/** Starts a process that adds 1 to the session TIMES times, and prints the sum. */
function visit(string $url, string $id, int $times)
{
    $settings = ['session.save_handler=redis', 'session.save_path=' . str_replace('redis:', 'tcp:', $url),
        'session.use_cookies=0', 'session.cache_limiter=', 'redis.session.locking_enabled=1',
        'redis.session.lock_expire=15', 'redis.session.lock_retries=1000', 'redis.session.lock_wait_time=20000'];
    $code = "for (\$i = 0; \$i < $times; \$i++) { session_id('$id'); session_start() or exit;
        \$_SESSION['n'] = \$n = (\$_SESSION['n'] ?? 0) + 1; session_write_close(); } echo \$n;";
    $words = [PHP_BINARY, ...preg_filter('/^/', '-d', $settings), '-r', $code];
    return popen(implode(' ', array_map('escapeshellarg', $words)) . ' 2>/dev/null', 'r');
}

$trials = [
    'phpredis-sessions' => function (string $url, string $key) {
        $sums = array_map('stream_get_contents', array_map(fn () => visit($url, $key, 4), range(1, 3)));
        expect(max(array_map('intval', $sums)), 12);
        return fn () => expect(stream_get_contents(visit($url, $key, 1)), '13');
    },

    // Every refused write is an exception, and comes long before the socket's timeout.
    'phpredis' => function (string $url, string $key) {
        $redis = connect($url);
        expect($redis->multi()->set($key, 1)->incr($key)->exec(), [true, 2]);
        $refused = [
            fn ($redis) => $redis->restore($key . 'copy', 0, 'a'),
            fn ($redis) => $redis->set(str_repeat('k', 5000), 1),
            fn ($redis) => $redis->multi()->set($key, 3)->restore($key . 'copy', 0, 'a')->exec(),
            fn ($redis) => $redis->select(99) && $redis->multi()->set($key, 3)->exec(), // it has no transactions
        ];
        $outcomes = function () use ($refused, $url) {
            foreach ($refused as $action) {
                $start = time();
                try {
                    yield $action(connect($url));
                } catch (RedisException) {
                    yield time() - $start < ini_get('default_socket_timeout') ? 'raised' : 'hung';
                }
            }
        };
        if (isset($redis->info('server')['kvd_version']) && str_ends_with($key, '-0')) {
            expect(iterator_to_array($outcomes()), array_fill(0, count($refused), 'raised'));
        }
        return fn () => expect(connect($url)->get($key), '2');
    },

    'laravel-cache' => function (string $url, string $key) {
        $cache = laravel($url);
        $cache->putMany(["$key:a" => 'x', "$key:b" => 'y'], TTL);
        expect([$cache->add($key, 1, TTL), $cache->add($key, 5, TTL), $cache->increment($key)], [true, false, 2]);
        $cache->tags(["$key:old"])->put('page', 'old', TTL);
        $cache->tags(["$key:new"])->put('page', 'new', TTL);
        $cache->tags(["$key:old"])->flush();
        return fn () => expect([laravel($url)->many(["$key:a", "$key:b"]),
            laravel($url)->tags(["$key:old"])->get('page'), laravel($url)->tags(["$key:new"])->get('page')],
            [["$key:a" => 'x', "$key:b" => 'y'], null, 'new']);
    },

    'laravel-session' => function (string $url, string $key) {
        $open = function () use ($url, $key) {
            $cache = laravel($url);
            $handler = new Illuminate\Session\CacheBasedSessionHandler($cache, TTL / 60);
            $session = new Illuminate\Session\Store('app', $handler, sha1($key));
            $session->start();
            return $session;
        };
        $session = $open();
        $session->put('user', $key);
        $session->save();
        return fn () => expect($open()->get('user'), $key);
    },

    'laravel-limiter' => function (string $url, string $key) {
        $attempt = function () use ($url, $key) {
            $cache = laravel($url);
            return (new Illuminate\Cache\RateLimiter($cache))->attempt($key, 5, fn () => true, TTL);
        };
        expect(array_map($attempt, range(1, 7)), [true, true, true, true, true, false, false]);
        return fn () => expect($attempt(), false);
    },

    'laravel-lock' => function (string $url, string $key) {
        [$first, $second] = [laravel($url)->lock($key, TTL), laravel($url)->lock($key, TTL)];
        expect([$first->get(), $second->get(), $second->release(), $first->release(), $second->get()],
            [true, false, false, true, true]);
        return fn () => expect([laravel($url)->lock($key, TTL)->get(),
            laravel($url)->restoreLock($key, $second->owner())->release()], [false, true]);
    },

    'symfony-cache' => function (string $url, string $key) {
        require_once 'Symfony/Component/Cache/autoload.php';
        $plain = fn () => new Symfony\Component\Cache\Adapter\RedisAdapter(connect($url), "$key-plain", TTL);
        $tagged = fn () => new Symfony\Component\Cache\Adapter\RedisTagAwareAdapter(connect($url), $key, TTL);
        $page = fn (string $tag, string $text) =>
            $tagged()->get($tag, fn ($item) => $item->tag($tag) ? $text : null, 0);
        expect([$plain()->get('a', fn () => 1, 0), $plain()->get('a', fn () => 2, 0)], [1, 1]);
        expect([$plain()->clear(), $plain()->get('a', fn () => 3, 0)], [true, 3]);
        expect([$page('old', 'first'), $page('new', 'first'), $tagged()->invalidateTags(['old'])],
            ['first', 'first', true]);
        return fn () => expect([$page('old', 'second'), $page('new', 'second')], ['second', 'first']);
    },

    'symfony-lock' => function (string $url, string $key) {
        require_once 'Symfony/Component/Lock/autoload.php';
        $lock = fn () => (new Symfony\Component\Lock\LockFactory(
            new Symfony\Component\Lock\Store\RedisStore(connect($url))))->createLock($key, TTL, false);
        [$reader, $other, $writer] = [$lock(), $lock(), $lock()];
        expect([$reader->acquireRead(), $other->acquireRead(), $writer->acquire()], [true, true, false]);
        $reader->release();
        $other->release();
        expect([$writer->acquire(), $writer->refresh(), $writer->isAcquired()], [true, null, true]);
        return fn () => expect([$lock()->acquire(), $lock()->acquireRead()], [false, false]);
    },

    'symfony-semaphore' => function (string $url, string $key) {
        require_once 'Symfony/Component/Semaphore/autoload.php';
        $permit = fn () => (new Symfony\Component\Semaphore\SemaphoreFactory(
            new Symfony\Component\Semaphore\Store\RedisStore(connect($url))))
            ->createSemaphore($key, 2, 1, TTL, false);
        $first = $permit();
        expect([$first->acquire(), $permit()->acquire(), $permit()->acquire()], [true, true, false]);
        $first->release();
        expect($permit()->acquire(), true);
        return fn () => expect($permit()->acquire(), false);
    },

    // A worker gets the last message and dies. No other worker gets it, until one may claim it.
    'symfony-messenger' => function (string $url, string $key) {
        require_once 'Symfony/Component/Messenger/autoload.php';
        require_once 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';
        $worker = fn (string $name, int $patience = TTL) =>
            Symfony\Component\Messenger\Bridge\Redis\Transport\Connection::fromDsn(
                "$url/$key/workers/$name", ['delete_after_ack' => true, 'redeliver_timeout' => $patience]);
        $body = fn (?array $message) => json_decode($message['data']['message'] ?? '{}', true)['body'] ?? null;
        $first = $worker('first');
        foreach (range(0, 10) as $number) {
            $first->add("job $number", []);
        }
        foreach (range(0, 9) as $number) {
            expect($body($message = $first->get()), "job $number");
            $number % 3 ? $first->ack($message['id']) : $first->reject($message['id']);
        }
        expect($body($first->get()), 'job 10');
        return function () use ($worker, $body) {
            $heir = $worker('heir', 0); // its first call finds nothing of its own, and its second claims
            expect([$worker('second')->get(), $body($heir->get() ?? $heir->get())], [null, 'job 10']);
        };
    },
];

if ($argc === 1) {
    exit(implode(' ', array_keys($trials)) . "\n");
}
$checks = [];
while ($line = fgets(STDIN)) {
    $words = explode(' ', trim($line));
    try {
        if ($words[0] === 'run') {
            $checks[$words[2]] = $trials[$argv[1]]($words[1], $words[2]);
        } else {
            $checks[$words[1]]();
        }
        echo "ok\n";
    } catch (Throwable $why) {
        echo $why instanceof Wrong ? 'wrong ' : 'error ', json_encode($why->getMessage()), "\n";
    }
}
