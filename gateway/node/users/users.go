// Package users changes the cluster's ACL users, and reconciles a node's configured users with them.
package users

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/shard/command/acl"
)

// Config holds the ACL users that a node starts with. File and Lines cannot both be set.
type Config struct {
	File  string   // path of the aclfile
	Lines []string // each line is a name followed by rules, as in the "user" directive
	// ResetLabel is the value of --reset-access; see Reset.
	ResetLabel string
	// Reread returns the requirepass and the Lines that the node would get if it were restarted now. It is nil if they
	// cannot have changed.
	Reread func() (password string, lines []string, err error)
}

func (c *Config) isSet() bool { return c.File != "" || len(c.Lines) > 0 }

// load replaces the users in d with the configured users.
func (c *Config) load(d *acl.Draft) error {
	if c.File == "" {
		return d.Load("--user", "user "+strings.Join(c.Lines, "\nuser "))
	}
	if len(c.Lines) > 0 {
		return errors.New("--user and --aclfile cannot be combined: define all users in the file")
	}
	text, err := os.ReadFile(c.File)
	if err != nil {
		return fmt.Errorf("--aclfile %s: %w; an empty file is enough to get started", c.File, errors.Unwrap(err))
	}
	return d.Load(c.File, string(text))
}

// Apply activates the configured users on a node that has not joined a cluster yet.
func (c *Config) Apply(store Store) error {
	if !c.isSet() {
		return nil
	}
	before, after, err := store.prepare(func(d *acl.Draft) error {
		if err := c.load(d); err != nil {
			return err
		}
		LogSkippedRules(d)
		return nil
	})
	if err != nil || after.SameUsers(before.Stored) {
		return err
	}
	return store.Settings.Adopt(config.UserSettings(after))
}

// BootstrapSettings returns the settings that seed a new cluster with this node's users.
func BootstrapSettings(store Store) []string {
	if users := store.current(); users.Stored != (acl.Stored{}) {
		return config.UserSettings(users.Stored)
	}
	return nil
}

// storeTimeout is how long a starting node waits for the catalog to store its users.
const storeTimeout = 30 * time.Second

// Reconcile decides which users apply once the node is a member. The node's configured users replace the cluster's if
// the cluster has no users or no other members. Otherwise the cluster's users are kept, because an outdated file on one
// machine must not bring back a deleted user. members is the size of the cluster.
func (c *Config) Reconcile(store Store, members int, log *slog.Logger) error {
	if !c.isSet() {
		return nil
	}
	clusterUsers, configured := store.Draft()
	if err := c.load(configured); err != nil || configured.File() == clusterUsers.File() {
		return err
	}
	if clusterUsers.Epoch > 0 && members > 1 {
		log.Warn("configured ACL users differ from the cluster's and were ignored; " +
			"use ACL LIST to view the cluster's users, ACL SAVE to write them to the aclfile, " +
			"or ACL LOAD to replace them")
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	if err := store.Change(ctx, c.load); err != nil {
		return fmt.Errorf("store the users from --user or --aclfile in the cluster: %w", err)
	}
	log.Warn("replaced the cluster's ACL users with this node's configured users")
	return nil
}
