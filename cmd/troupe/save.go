package main

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/config"
)

// noSave is --save "" as an environment variable says it, where an empty one says nothing. It is how Redis's files of
// settings write that.
const noSave = `""`

// dumpName is Redis's name for the file.
const dumpName = "dump.rdb"

// keepKeys configures where and when the node saves snapshots. dir is --dir, and given reports whether --save was set.
func configureSnapshots(cfg *server.Config, dir, save string, given bool) error {
	cfg.Dump.Name = cmp.Or(cfg.Settings["dbfilename"], dumpName)
	if save == noSave {
		save = ""
	}
	if _, ok := config.ParseSavePoints(save); !ok {
		return fmt.Errorf(`--save %s: give pairs of seconds and changes, such as "300 100 60 10000", or "" for none`, terminal.Quote(save))
	}
	cfg.Dump.Load = save != ""
	if cfg.Cluster != nil && cfg.Cluster.Dir != "" {
		cfg.Dump.Dir = cfg.Cluster.Dir
		if given || cfg.Dump.NoLog {
			cfg.Dump.Save = save
		}
		return nil
	}
	cfg.Dump.NoLog = false
	dir, err := filepath.Abs(dir) // Without --dir, this is the working directory.
	if err != nil {
		return fmt.Errorf("find the working folder, for %s: %w", dumpName, err)
	}
	cfg.Dump.Dir, cfg.Dump.Save = dir, save
	return nil
}

// whereKeysAre says what becomes of the keys when the node ends.
func describePersistence(cfg *server.Config) string {
	switch {
	case cfg.Cluster != nil && cfg.Cluster.Witness:
		return "none: a witness votes, and forwards what clients ask for to the nodes that keep keys"
	case cfg.Cluster != nil && cfg.Cluster.Dir != "" && !cfg.Dump.NoLog:
		return "kept in " + cfg.Cluster.Dir
	case cfg.Cluster != nil && cfg.Cluster.Dir != "" && cfg.Dump.Save != "":
		return "saved in " + filepath.Join(cfg.Dump.Dir, cfg.Dump.Name) + ", which a node reads that comes back alone; a crash loses what has " +
			"changed since, and one of several nodes its part. --appendonly yes keeps all"
	case cfg.Dump.Save == "":
		return "in memory only, gone with the last node; --dir keeps it"
	}
	return "in memory, saved in " + filepath.Join(cfg.Dump.Dir, cfg.Dump.Name) + " when the last node ends; --dir keeps more"
}
