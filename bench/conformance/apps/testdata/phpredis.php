<?php
// What a PHP application does with Redis, on keys without hash tags. It prints each result.

ob_start(); // sessions cannot start after output
set_error_handler(fn($level, $text) => throw new ErrorException($text));
$port = (int) $argv[1];

function connect(): Redis {
    $r = new Redis();
    $r->connect('127.0.0.1', $GLOBALS['port']);
    return $r;
}

function show(string $what, ...$results): void {
    echo $what, ': ', json_encode($results), "\n";
}

$r = connect();
$other = connect();

// Sessions, with their locks, as a user that has only their keys.
$r->acl('SETUSER', 'web', 'on', '>secret', '~PHPREDIS_SESSION:*', '+@all', '-@dangerous');
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://127.0.0.1:$port?auth[user]=web&auth[pass]=secret");
ini_set('redis.session.locking_enabled', '1');
foreach (['ann', 'bob', 'ann', 'ann'] as $id) {
    session_id($id);
    session_start();
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    $locked = $r->exists("PHPREDIS_SESSION:{$id}_LOCK");
    session_write_close();
    show('session', $r->get("PHPREDIS_SESSION:$id"), $locked, $r->exists("PHPREDIS_SESSION:{$id}_LOCK"));
}
$web = connect();
$web->auth(['web', 'secret']);
try {
    show('not denied', $web->get('stock'));
} catch (RedisException $e) {
    show('denied', $e->getMessage(), $r->acl('LOG')[0]['object']);
}

// A cache.
$cache = connect();
$cache->setOption(Redis::OPT_PREFIX, 'cache:');
$cache->setOption(Redis::OPT_SERIALIZER, Redis::SERIALIZER_PHP);
show('cache', $cache->mSet(['a' => [1, 2], 'b' => 2.5, 'c' => null]), $cache->mGet(['a', 'b', 'c', 'd']), $cache->set('a', 1, ['nx', 'ex' => 600]));

$pipe = $r->pipeline();
foreach (range(1, 200) as $i) {
    $pipe->hMSet("item:$i", ['price' => 7 * $i % 211, 'name' => "n$i"])->sAdd('items', $i)->zAdd('sold:' . $i % 3, $i / 4, 'n' . $i % 10);
}
show('pipeline', md5(json_encode($pipe->exec())));
show('sort', $r->sort('items', ['by' => 'item:*->price', 'get' => ['#', 'item:*->name'], 'limit' => [0, 5]]));
show('ranking', $r->zUnionStore('best', ['sold:0', 'sold:1', 'sold:2'], [1, 2, 3]), $r->zRevRange('best', 0, 2, true));
$r->setOption(Redis::OPT_SCAN, Redis::SCAN_RETRY);
for ($found = [], $cursor = null; $keys = $r->scan($cursor, 'item:*', 20);) {
    $found += array_flip($keys);
}
show('scan', count($found));

foreach ([false, true] as $disturbed) {
    $r->watch(['stock', 'orders']);
    if ($disturbed) {
        $other->incr('stock');
    }
    show('transaction', $r->multi()->decr('stock')->rPush('orders', 'o1')->incrByFloat('revenue', 9.95)->exec());
}
$sha = $r->script('load', "return redis.call('HGET', 'item:' .. redis.call('LLEN', KEYS[1]), ARGV[1])");
show('script', $other->evalSha($sha, ['orders', 'name'], 1));
show('queue', $r->brpoplpush('orders', 'packing', 0), $r->blPop(['orders', 'packing'], 0));
foreach (['paid', 'sent'] as $stream) {
    $r->xAdd($stream, '1-1', ['order' => 'o1']);
    $r->xGroup('CREATE', $stream, 'mail', '0');
}
show('streams', $r->xReadGroup('mail', 'worker', ['paid' => '>', 'sent' => '>']), $r->xAck('paid', 'mail', ['1-1']));
show('errors', $r->lPush('stock', 'x'), $r->getLastError());
show('keys', $r->rename('best', 'best:old'), $r->unlink(['stock', 'items', 'none']), $r->dbSize());
echo "done\n";
