// Package apps runs software of others against one node of three and against a redis-server, and compares the results.
//
// The debugger for scripts is tried with redis-cli --ldb. A program for phpredis runs wherever PHP has that extension; TROUPE_REQUIRE_CLIENTS=1 makes that a must. The test suites
// of asynq and go-redis take some minutes, and are fetched as Go modules. CI runs them:
//
//	go test ./bench/conformance/apps -v -suites -timeout 30m
//
// Programs for ioredis, node-redis, BullMQ, redis-py and RQ are in bench/robustness.
package apps
