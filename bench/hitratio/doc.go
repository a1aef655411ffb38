// Package hitratio compares the cache hit ratios of Troupe and redis-server at the same maxmemory.
//
// Clients request keys with a Zipf distribution and set the ones that miss. Both servers receive the same requests. The
// default run takes a few seconds and needs Redis 8.8, which TROUPE_REDIS8_SERVER names. For a longer run that logs its
// results:
//
//	go test ./bench/hitratio -v -requests 5000000 -limit 64mb -timeout 1h
//
// The LRU clock of both servers has a resolution of one second, so a longer run ranks keys more accurately.
package hitratio
