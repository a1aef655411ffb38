// Package handler provides helpers for the command handlers under gateway/commands. The helpers parse arguments, write
// replies, and run saga programs and catalog operations.
package handler
