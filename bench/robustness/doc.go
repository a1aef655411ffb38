// Package robustness contains black-box tests that run real cmd/troupe processes. They verify what unit tests cannot:
// that many concurrent clients on many shards observe the behaviour of a single Redis server.
//
// The tests cover these properties:
//
//   - Concurrent histories are linearizable against a model of the whole keyspace.
//   - Blocking pops deliver each element once, to the client that has waited longest, as redis-server does.
//   - EXEC aborts if and only if a watched key has changed.
//   - Popular clients and tools work unmodified.
//   - A node starts, rejects invalid settings and shuts down as its command-line help describes.
//   - Clients see no errors while nodes join, drain and leave, or while shards move.
//   - When a node is killed, paused or removed, commands on unavailable keys fail promptly, the other keys remain
//     available, the history stays linearizable, and in-flight transactions resolve atomically without intervention.
//   - A cluster survives restarts, never merges with another cluster, and serves cluster-mode clients.
//   - The minority side of a network partition rejects commands. These tests use network namespaces, or a proxy if
//     the machine does not permit namespaces.
//   - A joining node replies with LOADING until it is ready, adopts the cluster's password, and must have a unique
//     name. Nodes bootstrap a new cluster if none of them remembers the old one.
//   - With replication, no acknowledged write is lost when a primary and then its promoted replica are killed, when a
//     node pauses, when nodes restart in turn or in random order, or when a primary cannot reach its replica. Durable
//     writes survive the loss of power on all nodes, even together with the loss of one disk. As root, the
//     nightly tier also cuts the power of real file systems.
//   - A continuous backup continues through kills and splits. Its points have whole transactions, and survive the loss
//     of all nodes and disks.
//   - Under an hour of load and faults, the use of memory, goroutines, open files and disk space levels off.
//
// The tests that kill, pause or isolate nodes under load use the workloads and the checker of package history. They
// save a history that has an anomaly in a temporary file.
//
// A plain go test runs a short version of each test, except for those that call slowtest.BeforeMerge or
// slowtest.Nightly. The tests of the console also need the browser build tag, because compiling the library that drives
// Chromium takes over a minute of CPU time. Randomized tests print their seed and accept it through -seed. For longer
// runs, use:
//
//	go test ./bench/robustness -run Linearizable -histories 500 -seed 1 -timeout 1h
//	go test ./bench/robustness -run 'WatchAcrossShards|BlockingMatchesRedis' -scripts 5000 -seed 1 -timeout 1h
//	go test ./bench/robustness -run Cluster -churn 1m -crashes 50 -count 10 -timeout 2h
//	go test ./bench/robustness -run 'TestFailover|PowerLoss' -kills 200 -doubles 20 -blackouts 20 -timeout 2h -v
//	go test ./bench/robustness -run RealPowerFailures -power-failures 25 -timeout 1h -v
//	go test ./bench/robustness -run RandomRestarts -ends 10 -count 10 -timeout 1h
//	go test ./bench/robustness -run PausesNearLeaseExpiry -pauses 100 -timeout 1h
//	go test ./bench/robustness -run PartitionsKeep -partitions 100 -timeout 1h
//	go test ./bench/robustness -run Soak -soak 4h -timeout 5h -v
//
// Cluster tests give each node its own ports and each cluster a unique name, so that concurrent runs do not interfere.
//
// A history depends on real-time ordering, so a seed reproduces what the clients send but not how they are scheduled. A
// failing history is therefore printed, and -visualize FILE saves it as an HTML page.
//
// The tests of non-Go clients and job queues need Node.js with npm, which installs the packages, and Python
// with redis-py and RQ. Those of docs/clients.md also need Celery and Sidekiq. They are skipped if one of these is
// missing, unless TROUPE_REQUIRE_CLIENTS=1 is set.
package robustness
