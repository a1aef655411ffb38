// Package badinput tests a node against hostile input: malformed and unterminated requests, numbers at and beyond their
// limits, incorrect counts, duplicate keys, pathological patterns and scripts, and clients that disconnect abruptly.
//
// Fixed attacks are stored in testdata, one per file, in the small language documented on TestCorpus. Generated
// attacks, which cover every numeric argument of every command in the node's own COMMAND DOCS, are written in Go. After
// each attack the node must still respond to another client, must not have recovered from a panic, and must have kept
// its memory growth within a fixed limit.
package badinput
