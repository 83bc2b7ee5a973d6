<?php
// SPDX-License-Identifier: Apache-2.0
// An application of Laravel's queue with block_for; see queues.py.
error_reporting(E_ALL & ~E_DEPRECATED);
ini_set('display_errors', 'stderr');
require_once 'Illuminate/autoload.php';
[, $role, $url, $home] = $argv;

class Job
{
    public function fire($job, string $name): void
    {
        global $home;
        $first = !file_exists("$home/$name.began");
        $gate = fopen($first && preg_match('/^(hold|stall)/', $name) ? "$home/gate" : '/dev/null', 'r');
        touch("$home/$name.began");
        stream_get_contents($gate);
        if ($first && str_starts_with($name, 'retry')) {
            throw new DomainException('the first attempt');
        }
        touch("$home/$name.done");
        $job->delete();
    }
}

class Handler extends Illuminate\Foundation\Exceptions\Handler
{
    public function report(Throwable $why)
    {
        $why instanceof DomainException or exit("$why\n");
    }
}

function queues(string $url): Illuminate\Queue\QueueManager
{
    $app = new Illuminate\Container\Container();
    $app->instance('redis', new Illuminate\Redis\RedisManager($app, 'phpredis', ['default' => [
        'host' => parse_url($url, PHP_URL_HOST), 'port' => parse_url($url, PHP_URL_PORT)]]));
    $capsule = new Illuminate\Queue\Capsule\Manager($app);
    $capsule->addConnection(['driver' => 'redis', 'queue' => 'laravel', 'block_for' => 1, 'retry_after' => 5]);
    return $capsule->getQueueManager();
}

if ($role === 'work') {
    $worker = new Illuminate\Queue\Worker(queues($url), new Illuminate\Events\Dispatcher(),
        new Handler(new Illuminate\Container\Container()), fn () => false);
    $options = new Illuminate\Queue\WorkerOptions(backoff: 1, timeout: 0, sleep: 0, maxTries: 0);
    exit($worker->daemon('default', 'laravel', $options));
}
while ($line = fgets(STDIN)) {
    [$verb, $word] = explode(' ', trim($line));
    try {
        $queue = queues($url)->connection('default');
        if ($verb === 'add') {
            str_starts_with($word, 'delayed') ? $queue->later(1, 'Job', $word) : $queue->push('Job', $word);
        }
        echo $verb === 'stats' && $queue->size() !== 0 ? "wrong size\n" : "ok\n";
    } catch (Throwable $why) {
        echo 'error ', json_encode($why->getMessage()), "\n";
    }
}
