// Package sim runs a whole cluster under one seed: gateways with their clients, saga
// coordinators, shard engines, streams between nodes, moves of shards, and an arbiter
// that stands for the catalog. The scheduler, the network, the clocks and the faults
// all follow from the seed, and nothing else is there: no socket, and no goroutine that could change the course. A
// seed that fails fails again.
//
// The engines are the product's own: shard/engine, coordinator.Coordinators with its
// participants and groups (base.go and submit.go drive them), and shard/wire for all that
// crosses the network. Other parts are small shells that follow the product's rules:
// forward.go those of gateway/session and gateway/peer, shard.go and process.follow those of
// coordinator.Node, blocked.go those of session's blocked clients, arbiter.go those of the
// catalog's leases. The data of a move goes in one piece.
//
// In whole worlds the arbiter is the product's catalog, whose leader is one of the processes and fails with it (catalog.go). There
// partners are filled, added and dropped as in coordinator/replication, with the product's walks, frames and standbys (partner.go, link.go),
// and all machines may lose their power and go back to the product's marks (power.go). In the other worlds the arbiter never fails.
//
// # What goes wrong
//
// Messages are dropped, doubled, late and out of order. Coordinators crash at any
// message that they take or send, and are recovered. Shards stall. Processes pause,
// with all that has come for them waiting, until others hold them for down; they come
// back with their data, and without a lease they do not serve. Processes crash and
// start again, at once or late or never, with empty shards. Links are cut in one
// direction or in both, between nodes and to the arbiter. Clocks are off, in some
// worlds by a minute, in whole ones also a tenth too fast or too slow. Directories reach each node late. Shards move all the while. The
// kinds of worlds are in sim_test.go, and each checks that it has met what it is for.
//
// Mostly one node at a time is in trouble: see node.mayFail. In some worlds it has a partner that takes over (copies.go),
// also for a planned stop (rest.go). In other
// worlds nodes have disks (disk.go: shard/storage/persist, on files in memory). Then any number of them may
// crash at once, and each comes back with what it has written.
//
// In the worlds of drive_test.go the product's stores also sync and make checkpoints, as coroutines that wait at the disk, at shards and
// for marks (jobs.go, drive.go), and processes crash in the middle of that. Disks are full for a while. A sync takes two seconds, or
// fails and never writes its data. A crash leaves unsynced what was so, and a loss of power tears or takes that (files.go). With copies
// each crash loses the disk. Not there: the gateway's refusal of writes while the disk is full, copies on disks, faults while a
// process reads its disk, and a system that drops the data of a failed sync from its cache.
//
// Some whole worlds have more (members_test.go):
//   - Three copies, and a second failure within five seconds, also of the heir or the leader (second.go). Heirs and holders run the product's
//     package takeover (heir.go).
//   - A member that is started anew while its old process lives (twin.go).
//   - Planned stops by the product's catalog and standbys, also while shards move (lend.go). The next process has no disk.
//   - Wall clocks that are set forth and back by up to an hour, and machines that stand still with all of their clocks (clocks.go). A shard's time is
//     not checked after a jump. Reads at a machine that has just woken may be stale, and nothing else.
//   - Partners without room, which get no copy or lose theirs.
//   - Partners that acknowledge at once and carry out later, also during fills, takeovers and planned stops (behind.go, an imitation of the product's queue).
//     One that is dropped for that counts as a failure of its own.
//   - Processes that close their shards when they hear of their takeover (abdicate). In other worlds they keep them open until they end.
//   - Tight limits of held output, and clients that share connections (outlet.go). The queues and the rule that stops reading are the product's, the
//     connections and streams are imitations.
//
// In the worlds of pair_test.go the way between two nodes only is cut, for longer than a client may wait.
//
// # What is checked
//
// Clients run random commands, transactions with and without WATCH, scripts that
// compute their keys or declare them, and blocking moves. Each call that takes effect
// does so at one known moment: a single command when it runs, a saga when all its locks are there
// together. So the check is exact: all calls are replayed in the order of these moments
// on a node without faults, one after the other, and every reply and the final state
// must be the same. That is strict serializability, as a call's moment is between its
// beginning and its reply. A shard that was lost with its process is emptied in the
// replay at the moment when it is open again (loss.go has the one kind of saga that spans such a moment). A call whose client was told UNKNOWN is
// replayed if it took effect, all of it; one whose client was told that nothing was done
// must not have taken effect. An acknowledged write stays unless its shard is lost. What a
// crash has taken from the end of a log is taken from the history, and must not have been
// acknowledged, nor seen by anybody. Calls
// that were grouped take effect at the moment of their group, one after the other, or,
// where that was undone, each at one of its own, and never at both.
//
// A key whose time has come ends at one moment too, which its shard tells: expiry.go. If a crash takes that back, DBSIZE counts it until it ends again.
// Only commands that have one round of steps touch such keys, no RENAME and no script.
// A shard's time advances as real time does, whatever the clocks of other nodes say.
//
// In whole worlds, whenever more is safe or the catalog changes: each copy that the catalog counts has all that was ever safe; only
// such a copy takes over, and from a process without a lease; no shard is given up. Copies get each record once, and are compared
// with their owners by digests. Each holder has its shard. A process that
// another one of its member succeeds has no lease.
// With blackouts there is no replay: see ledger.go. Ten seconds after the last fault all shards are open and have their copies.
//
// With checkpoints a copy of a disk is read at each crash, and now and then: as it is, after a loss of power, or with a flipped bit
// (audit.go). The log ends no earlier than it was safe, and checkpoints and log give each shard the digest that it had at that position.
// A flipped bit is reported or does no harm, but in the last frames, where it looks like a torn end.
//
// With tight limits, after each step: held output, of each connection and of the node, and the unsafe records that commands on one key and orders have made, exceed
// their limits only by the calls that were under way when their connections were last read. What a copy has to carry out exceeds its limit by one frame at most. An append
// that waited would hang the world. No limit is checked of other records (moves, expiry, sagas of the node itself), of orders and answers that wait at the
// node which has opened their stream, of published messages, and of what waits for a link's socket.
//
// At the end all faults are over. Then every client has one reply to each call, and in
// good time no lock, journal, participant or decision is left, nor output that is held or input that is not read.
//
// # Running it
//
// go test ./bench/sim runs a hundred seeds of each kind, 25 of those with checkpoints or in members_test.go and pair_test.go. For more:
//
//	go test ./bench/sim -run TestSeeds -timeout 1h -seeds 10000 -seed 1
//	go test ./bench/sim -run 'TestSeeds/all$' -seeds 10000 -seed 20000
//	go test ./bench/sim -run TestEveryArrow -timeout 1h -worlds 20
//
// -seed is the first of them, and -on goes on after one has failed. A single one that fails tells what happens in it with
// -seeds 1 -tell. A seed that has found a defect is kept in testdata/seeds.txt and is
// always run, though later changes give it another course.
package sim
