#!/bin/sh
# Makes FILE with a redis-server of another version: make.sh REDIS-SERVER FILE
# TestOldAndNewFiles knows what is in it.
set -e
server=$1 file=$(realpath "$2") port=${PORT:-17397}
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
printf 'port %s\ndir %s\n' "$port" "$dir" > "$dir/conf" # Redis 2.4 takes no other options
"$server" "$dir/conf" > "$dir/log" 2>&1 &
sleep 2
redis() { redis-cli -p "$port" "$@" > /dev/null; }
redis SET text "some text"
redis SET int -70000
redis SET compressed "$(printf 'again and again %.0s' $(seq 20))"
for i in $(seq 40); do
  redis RPUSH list "element $i" "$i" $((i * i * i * i * 100000))
  redis HSET hash "field $i" "$i"
  redis SADD ints $((i * 70000))
  redis SADD texts "member $i"
  redis ZADD zset "$i.5" "member $i"
done
redis RPUSH "long list" "$(printf 'x%.0s' $(seq 9000))" short
redis HSET "large hash" field "$(printf 'y%.0s' $(seq 100))"
redis ZADD "large zset" 1e300 "$(printf 'z%.0s' $(seq 100))"
redis ZADD "large zset" -inf a
redis ZADD "large zset" inf b
redis SADD few a b 1
redis -n 5 SET five 5
redis -n 5 EXPIREAT five 2000000000
redis SAVE
kill $!
wait
cp "$dir/dump.rdb" "$file"
