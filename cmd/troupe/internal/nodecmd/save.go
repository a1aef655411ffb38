package nodecmd

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/node/config"
)

// noSave is the environment variable value that stands for --save "", because an empty variable counts as unset.
// redis.conf uses the same spelling.
const noSave = `""`

// dumpName is Redis's default name for the snapshot file.
const dumpName = "dump.rdb"

// configureSnapshots configures where and when the node saves snapshots. save is the value of --save, and wanted is
// true if the user expects snapshots even if the node has a log.
func configureSnapshots(cfg *server.Config, save string, wanted bool) error {
	cfg.Dump.Name = cmp.Or(cfg.Settings["dbfilename"], dumpName)
	if save == noSave {
		save = ""
	}
	if _, ok := config.ParseSavePoints(save); !ok {
		return fmt.Errorf(`--save %s: expected pairs of seconds and changes, such as "300 100 60 10000", or "" `+
			`for none`, terminal.Quote(save))
	}
	cfg.Dump.Load = save != ""
	if cfg.Cluster.Dir != "" {
		cfg.Dump.Dir = cfg.Cluster.Dir
		if wanted {
			cfg.Dump.Save = save
		}
		return nil
	}
	cfg.Dump.NoLog = false
	dir, err := filepath.Abs(".")
	if err != nil {
		return fmt.Errorf("find the working directory for %s: %w", dumpName, err)
	}
	cfg.Dump.Dir, cfg.Dump.Save = dir, save
	return nil
}

// describePersistence returns the banner text that says what happens to the data when the node stops. save holds the
// save points that are in force.
func describePersistence(cfg *server.Config, save string) string {
	switch {
	case cfg.Cluster.Witness:
		return "none; a witness only votes, and forwards client commands to the data nodes"
	case cfg.Cluster.Dir != "" && !cfg.Dump.NoLog:
		return "persisted in " + cfg.Cluster.Dir + ", with a log of every change"
	case cfg.Dump.NoLog:
		return "in memory only, lost when the last node stops; use --appendonly yes to persist it"
	case save == "":
		return "in memory only, lost when the last node stops; use --dir to persist it"
	}
	return "in memory, saved to " + filepath.Join(cfg.Dump.Dir, cfg.Dump.Name) +
		" when the last node stops; use --dir to survive crashes"
}
