// Package configcmd implements the CONFIG command. The parameters themselves are defined in gateway/config.
package configcmd
