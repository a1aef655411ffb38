// Package commandtest holds the recorded replies of redis-server 7.0.15 to COMMAND INFO and COMMAND DOCS, and compares
// command tables with them. Troupe has its own wording for summaries, complexities, notes and histories, so the
// recordings replace that prose with "…". Everything else must match, unless the caller lists it as an intentional
// difference and gives a reason.
//
// Only tests import this package. To regenerate the recordings, run "go test ./shard/command/commandtest -rewrite" on a
// machine with redis-server installed.
package commandtest
