// Package vfs abstracts a directory of files. OS is backed by the operating system, and Memory keeps its files in
// memory and can simulate the loss of unsynced data in a power failure.
package vfs
