package datacmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/keyspace"
)

// restoreMode holds the flags of `troupe restore` that say what is restored, and what happens to existing keys.
type restoreMode struct {
	merge, overwrite, replace, salvage, dryRun bool

	selection restore.Selection
	// selectionFlags repeats the flags of the selection for a suggested command, each with a leading space.
	selectionFlags string
}

// keyByKey reports whether the restore is a merge, which leaves the cluster writable. Otherwise it is an import, which
// would also delete the keys of the slots that a salvage leaves out.
func (m *restoreMode) keyByKey() bool {
	return m.merge || m.overwrite || !m.selection.IsAll() || m.replace && m.salvage
}

// overwrites reports whether existing keys get the values of the backup.
func (m *restoreMode) overwrites() bool { return m.overwrite || m.replace }

func (m *restoreMode) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&m.merge, "merge", false, "add missing keys, including those that were deleted on purpose, and leave "+
		"existing keys unchanged")
	f.BoolVar(&m.overwrite, "overwrite", false, "like --merge, but also overwrite existing keys")
	f.BoolVar(&m.replace, "replace", false, "like --overwrite, but also delete what the backup lacks")
	f.BoolVar(&m.salvage, "salvage", false, "restore what is readable in a damaged archive, and name the missing "+
		"slots; transactions can then be partial")
	f.BoolVar(&m.dryRun, "dry-run", false, "show what would change, and change nothing")
	add := func(name, usage string, parse func(string) error) {
		f.Func(name, usage, func(text string) error {
			m.selectionFlags += " --" + name + " " + suggest.Quote(text)
			return parse(text)
		})
		cli.SetSection(f, "Selection", name)
	}
	add("db", "select the keys of these `databases`, such as 0,3, or all", m.parseDatabases)
	add("match", "select the keys that match this glob `pattern`, such as 'session:*'; may be repeated",
		patternParser(&m.selection.Patterns))
	add("slots", "select the keys in these `slots`, such as 0-1023,5000", m.parseSlots)
	add("functions", "select the function libraries whose names match this glob `pattern`; may be repeated",
		patternParser(&m.selection.Libraries))
}

func (m *restoreMode) parseDatabases(text string) error {
	if text == "all" {
		for db := range keyspace.Databases {
			m.selection.Databases = append(m.selection.Databases, db)
		}
		return nil
	}
	for part := range strings.SplitSeq(text, ",") {
		db, err := strconv.Atoi(part)
		if err != nil || db < 0 || db >= keyspace.Databases {
			return fmt.Errorf("expected numbers from 0 to %d, or all", keyspace.Databases-1)
		}
		m.selection.Databases = append(m.selection.Databases, db)
	}
	return nil
}

func (m *restoreMode) parseSlots(text string) (err error) {
	if m.selection.Slots != nil {
		text += "," + m.selection.Slots.String()
	}
	m.selection.Slots, err = dump.ParseSlotSet(text)
	if err == nil && m.selection.Slots.Len() == 0 {
		return errors.New("name at least one slot")
	}
	return err
}

func patternParser(patterns *[]string) func(string) error {
	return func(text string) error {
		if text == "" || glob.TooComplex([]byte(text)) {
			return errors.New("the pattern is empty or too complex")
		}
		*patterns = append(*patterns, text)
		return nil
	}
}
