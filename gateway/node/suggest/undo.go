package suggest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// Undo returns the command line that reverses an event of the archive at url. e.Undo must be valid. program is the name
// of the troupe binary.
func (t Target) Undo(program, url string, e *archive.Event) string {
	u := e.Undo
	var commands []string
	for pair := range slices.Chunk(u.Swaps, 2) {
		commands = append(commands, t.RedisCLI("SWAPDB", fmt.Sprint(pair[0]), fmt.Sprint(pair[1])))
	}
	if u.Restores() {
		line := t.Troupe(appendQuoted(restoreAt(url, e.RestoreTo), undoFlags(u)))
		commands = append(commands, program+strings.TrimPrefix(line, "troupe"))
	}
	return strings.Join(commands, " && ")
}

func undoFlags(u *archive.Undo) []string {
	switch {
	case u.Replace:
		return []string{"--replace"}
	case u.Libraries != "":
		return []string{"--functions", u.Libraries, "--merge"}
	}
	var databases []string
	for _, db := range u.Databases {
		databases = append(databases, fmt.Sprint(db))
	}
	flags := []string{"--db", strings.Join(databases, ",")}
	if len(databases) == keyspace.Databases {
		flags[1] = "all"
	}
	if u.Slots != "" {
		flags = append(flags, "--slots", u.Slots)
	}
	return append(flags, "--merge")
}

// SavePoint returns the command line that saves a restore point to a file, whose name has the point's time.
func SavePoint(url string, point time.Time) string {
	return "troupe " + restoreAt(url, point) + point.UTC().Format(" --to point-20060102-150405.000.rdb")
}

func restoreAt(url string, point time.Time) string {
	return "restore " + Quote(url) + " --at " + point.UTC().Format("2006-01-02T15:04:05.000Z")
}

// At returns a target with the login of t for another node. It returns t if the node is the zero value.
func (t Target) At(node archive.Endpoint) Target {
	if node.Host != "" {
		t.Host, t.Port, t.Socket = node.Host, node.Port, ""
		t.TLS, t.Password = node.TLS, t.Password || node.Password
	}
	return t
}
