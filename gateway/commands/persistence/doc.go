// Package persistence implements the commands that write data to disk or stop a node: SAVE, BGSAVE, LASTSAVE,
// BGREWRITEAOF and SHUTDOWN.
package persistence
