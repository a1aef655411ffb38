// Package badinput tests a node against hostile input: malformed and unterminated requests, numbers at and beyond their
// limits, incorrect counts, duplicate keys, pathological patterns and scripts, and clients that disconnect abruptly.
//
// Fixed attacks are stored in testdata, one per file, in the small language documented on TestCorpus. Generated attacks
// are written in Go and cover every numeric argument that the node lists in COMMAND DOCS. After each attack the node
// must still respond to another client, must not have panicked (even if it recovered), and must have kept its memory
// growth within a fixed limit.
package badinput
