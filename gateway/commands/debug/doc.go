// Package debug implements the DEBUG command.
package debug
