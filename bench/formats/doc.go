// Package formats checks that the files of one build load in another, so that a format changes only on purpose.
//
// Binary.Write stores the data set of dataset.tmpl in a node, and saves a fixture with three parts:
//
//	directory/    the node's --dir after a crash, with checkpoints, a journal and the catalog's log
//	archive/      its backup archive, with base backups and later changes
//	replies.txt   queries, and the node's replies to them before it had loaded any file
//
// Binary.CheckDirectory and Binary.CheckArchive load a fixture into a new node, and expect the same replies. A fixture
// therefore stays valid when the data set grows. It does not depend on the machine that wrote it, and its keys expire
// in 2191. Its node had no peers, so the journal has no replicas, moves or prepared transactions. TestUpgrade in
// package robustness covers those, from one release to the next.
//
// testdata has a fixture for each cluster version. docs/versions.md says when one may be rewritten.
package formats
