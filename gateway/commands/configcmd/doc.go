// Package configcmd implements the CONFIG command. The settings themselves are defined in gateway/node/config.
package configcmd
