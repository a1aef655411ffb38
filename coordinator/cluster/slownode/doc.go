// Package slownode finds a node that is much slower than the others. It is pure: the nodes measure, and the catalog's
// leader calls Find and decides what to do. See docs/internals/slow-nodes.md.
package slownode
