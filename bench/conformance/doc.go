// Package conformance compares Troupe's replies, byte for byte, with those of redis-server.
//
// Each testdata/<group>/<command>.case file contains named cases, which are scripts of commands on one or more
// connections. The <command>.golden file next to it contains the replies of redis-server. Do not edit golden files by
// hand; docs/internals/testing.md lists the few replies that were. To record them from an installed redis-server, run:
//
//	go test ./bench/conformance -rewrite
//	go test ./bench/conformance -rewrite -run GoldenEqualsLiveRedis/debug/8.8.0/string/get    # one file
//
// The oracle is Redis 8.8.0, which TROUPE_REDIS8_SERVER names. The exception is the "valkey" group, which covers
// what only Valkey has, and is recorded from Valkey 9.1, which TROUPE_VALKEY_SERVER names.
//
// The cases in testdata-modules are recorded from Redis with the modules that TROUPE_REDIS8_MODULES lists. No package
// contains them, so CI compares Troupe only with the golden files, on one node and on three.
//
// A normal run compares a Troupe process with the golden files. The nightly tier also checks the files against a live
// redis-server, so that they cannot go stale. With TROUPE_REQUIRE_REDIS=1, a missing redis-server is a failure.
// Set TROUPE_TARGET=host:port to test a running server instead of a new Troupe process.
//
// Servers run with Redis's default configuration and DEBUG enabled, except in the "defaults" group, which sets nothing.
// testdata/command_info_*.golden contain the full COMMAND tables of Redis and Valkey. Every command that the target
// lists must match Redis's entry or, if there is none, Valkey's.
//
// Every case runs once in RESP2 and once in RESP3, on new connections, after FLUSHALL, SCRIPT FLUSH and FUNCTION FLUSH.
//
// # Case files
//
//	=== a name                 starts a case; resp and needs may precede its first command
//	resp 2|3|both              selects the protocols to run the case in (default: both)
//	needs SORT                 skips the case unless the target lists the command
//	# text                     is a comment
//	SET k "a\x00b" %rep(x,9)   sends a command, quoted as in redis-cli; its name is upper case or quoted
//	@2 GET k                   sends a command on the second connection
//	send CMD…                  sends a command without reading the reply
//	read [n]                   reads n replies (default: 1)
//	async CMD…                 sends a command and waits until the client is blocked, without reading
//	pending                    reports whether a reply is available
//	raw "bytes"                sends raw bytes without reading
//	sleep 20ms                 pauses
//
// Arguments may use these macros:
//
//   - %rep(s,n) is s repeated n times.
//   - %seq(p,a,b) expands to the arguments p<a> to p<b>.
//   - %pairs(p,q,a,b) expands to alternating arguments p<i> and q<i>, for i from a to b.
//   - $name is the reply saved by "capture name CMD…".
//
// Directives before a command control how it is run and how its reply is normalized:
//
//   - unordered sorts the elements.
//   - pairs sorts a flat array or a map by pairs.
//   - mask compares only types and structure.
//   - size compares only type and length.
//   - near n tolerance accepts an integer that is at most tolerance below n.
//   - grep "re" compares the sorted matches in a bulk string.
//   - hide "re" replaces matches with *.
//   - omit "re" removes the fields whose whole names match, with their values, from maps and flat arrays.
//   - scanall iterates a SCAN-like command until cursor 0 and compares the sorted, distinct elements.
//   - capture name saves the reply as $name.
//   - repeat n sends the command n times, with {i} counting from 0, and compares only the last reply.
package conformance
