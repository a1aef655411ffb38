// Package apps runs third-party software against one node of a three-node cluster and against redis-server, and
// compares the results.
//
// The Lua debugger is tested with redis-cli --ldb. phpredis and Nchan are tested if they are installed; set
// TROUPE_REQUIRE_CLIENTS=1 to fail if one is missing. The asynq and go-redis test suites are fetched as Go modules and
// take several minutes, so they run only on request, as in CI:
//
//	go test ./bench/conformance/apps -v -suites -timeout 30m
//
// The tests for ioredis, node-redis, BullMQ, redis-py and RQ are in bench/robustness.
package apps
