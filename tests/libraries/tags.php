<?php
// SPDX-License-Identifier: Apache-2.0
// Gives COUNT cache entries one tag, invalidates it, and flushes the cache. Exits with 1 after a wrong result.
// usage: tags.php laravel|symfony-sets|symfony-versions URL COUNT
use Symfony\Component\Cache\Adapter\{RedisAdapter, RedisTagAwareAdapter, TagAwareAdapter};

error_reporting(E_ALL & ~E_DEPRECATED);
[, $library, $url, $count] = $argv;
$keys = array_map(fn ($i) => "p$i", range(1, $count));
$sample = array_column(array_chunk($keys, intdiv($count, 100)), 0);

function step(string $what, bool $right): void
{
    global $library;
    printf("# %s: %s: %s at %.1f s\n", $library, $what, $right ? 'done' : 'WRONG',
        microtime(true) - $_SERVER['REQUEST_TIME_FLOAT']);
    $right or exit(1);
}

if ($library === 'laravel') {
    require_once 'Illuminate/autoload.php';
    $redis = new Illuminate\Redis\RedisManager(new Illuminate\Container\Container(), 'phpredis', ['default' => [
        'host' => parse_url($url, PHP_URL_HOST), 'port' => parse_url($url, PHP_URL_PORT), 'database' => 1]]);
    $cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, 'app'));
    $tagged = $cache->tags(['products']);
    $tagged->getTags()->reset();
    $redis->purge(); // it has no batches, so several processes write, each on its own connection
    foreach (array_chunk($keys, intdiv($count, 32)) as $part) {
        if (pcntl_fork() === 0) {
            array_walk($part, fn ($key) => $tagged->put($key, 'old', 3600) or exit(1));
            exit;
        }
    }
    while (pcntl_wait($status) > 0) {
        $status === 0 or step('tagging', false);
    }
    $stored = array_map([$tagged, 'taggedItemKey'], $sample);
    step('tagging', count(array_filter($cache->many($stored))) === count($sample));
    step('invalidating', $tagged->flush() && !array_filter($cache->many($stored)));
    step('flushing', $cache->put('a', 1, 3600) && $cache->flush() && $redis->keys('*') === []);
} else {
    require_once 'Symfony/Component/Cache/autoload.php';
    $redis = RedisAdapter::createConnection($url);
    $open = fn () => $library === 'symfony-sets' ? new RedisTagAwareAdapter($redis, $library, 3600)
        : new TagAwareAdapter(new RedisAdapter($redis, $library, 3600));
    $hits = fn () => count(array_filter(iterator_to_array($open()->getItems($sample)), fn ($i) => $i->isHit()));
    $cache = $open();
    foreach (array_chunk($keys, 1000) as $part) {
        foreach ($cache->getItems($part) as $item) {
            $cache->saveDeferred($item->set(str_repeat('old', 300))->tag('products'));
        }
        $cache->commit() or step('tagging', false);
    }
    step('tagging', $hits() === count($sample));
    step('invalidating', $cache->invalidateTags(['products']) && $hits() === 0);
    step('flushing', $cache->clear() && $redis->keys("$library:*") === []);
}
