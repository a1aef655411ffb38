// Package vfs is the interface between a node and its files. A Disk is the file tree of a machine, and an FS is one
// directory in it.
//
// OS is the operating system's Disk. Memory keeps its files in memory, and can simulate process crashes, power losses,
// failed syncs and a lack of space.
package vfs
