// Package target starts the servers for black-box tests: this module's cmd/troupe, and redis-server for comparison.
//
// Each server runs as a separate process on a free loopback port and is considered ready once it responds to PING. When
// the test ends, the process receives SIGTERM, followed by SIGKILL if it does not exit. The troupe binary is built at
// most once per test binary, at a fixed path in the temporary directory, so that an unchanged tree is not relinked.
//
// Redis 7.0 is looked up on PATH. Redis 8.8 and Valkey 9.1 are located through TROUPE_REDIS8_SERVER and
// TROUPE_VALKEY_SERVER. If a server is missing, the test is skipped, or fails if TROUPE_REQUIRE_REDIS=1.
package target
