// Package commandtest holds the recorded replies of redis-server 8.8.0 to COMMAND INFO and COMMAND DOCS, and compares
// command tables with them. Troupe has its own wording for summaries, complexities, notes and histories, so the
// recordings replace that prose with "…". Everything else must match, unless the caller lists it as an intentional
// difference and gives a reason. The commands of modules are not recorded.
//
// Only tests import this package. To regenerate the recordings, run "go test ./shard/command/commandtest -rewrite" with
// TROUPE_REDIS8_SERVER set.
package commandtest
