// Package sequences compares Troupe with redis-server on randomly generated command sequences.
//
// A Grammar describes the options, alternatives and repetitions of each data command, as reported by COMMAND DOCS. It
// is read from Troupe, so that only implemented commands are generated, and the oracle is Redis 8.8.
//
// A Sequence is generated deterministically from the grammar and a seed. It runs commands for every data type on a few
// keys, often with boundary or invalid values. Commands are sent directly, in transactions or from scripts. A Comparer
// sends the sequence to both servers. Every reply must match, and so must the final keys, including their encodings,
// expiry times and consumer groups. Random results (SPOP) and implementation-defined results (the order of SMEMBERS,
// cursors) are checked only for what Redis guarantees.
//
// A sequence that shows a difference is minimized and printed as a case for package conformance. The following commands
// start a long run, repeat one seed, and test a cluster:
//
//	go test ./bench/conformance -run Sequences -timeout 2h -sequences 10000
//	go test ./bench/conformance -run Sequences -sequences 1 -sequences.from 4711
//	go test ./bench/robustness -run Sequence -timeout 2h -sequences 10000
package sequences
