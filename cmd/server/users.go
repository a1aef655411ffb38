package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/commands"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
)

// UsersConfig is the users that a node is started with. At most one of its fields is set.
type UsersConfig struct {
	File  string   // aclfile
	Lines []string // each a name and its rules, as behind the directive user
}

func (c *UsersConfig) isSet() bool { return c.File != "" || len(c.Lines) > 0 }

// load replaces the users of a draft by these.
func (c *UsersConfig) load(d *acl.Draft) error {
	if c.File == "" {
		return d.Load("--user", "user "+strings.Join(c.Lines, "\nuser "))
	}
	if len(c.Lines) > 0 {
		return errors.New("--user and --aclfile do not go together: put all users into the file")
	}
	text, err := os.ReadFile(c.File)
	if err != nil {
		return fmt.Errorf("--aclfile %s: %w; an empty file will do to begin with", c.File, errors.Unwrap(err))
	}
	return d.Load(c.File, string(text))
}

// start puts the users into force on a node that knows no cluster yet.
func (c *UsersConfig) apply(srv *session.Server) error {
	if !c.isSet() {
		return nil
	}
	return commands.ChangeUsers(context.Background(), srv, func(d *acl.Draft) error {
		if err := c.load(d); err != nil {
			return err
		}
		commands.LogSkippedRules(d)
		return nil
	})
}

// foundingUsers returns the settings that give a new cluster the node's users.
func initialUserSettings(srv *session.Server) []string {
	if users := srv.Limits.Load().Users; users.Epoch > 0 {
		return config.UserSettings(users.Stored)
	}
	return nil
}

// usersWait is how long a node that starts waits for the catalog to take its users.
const usersTimeout = 30 * time.Second

// reconcile decides whose users hold once the node is a member. Its own do if the cluster has none, or no other member.
// Otherwise the cluster's stay: an old file on one machine must not bring back a user that was deleted.
func (c *UsersConfig) reconcile(g *Gateway) error {
	if !c.isSet() {
		return nil
	}
	clusterUsers, own := commands.DraftUsers(g.Server)
	if err := c.load(own); err != nil || own.File() == clusterUsers.File() {
		return err
	}
	if clusterUsers.Epoch > 0 && len(g.member.Topology().Members) > 1 {
		g.log.Warn("this node was started with other users than its cluster has, and obeys the cluster's: " +
			"ACL LIST shows them, ACL SAVE writes them to the aclfile, ACL LOAD replaces them by the file's")
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), usersTimeout)
	defer cancel()
	if err := commands.ChangeUsers(ctx, g.Server, c.load); err != nil {
		return fmt.Errorf("the cluster does not take the users of --user or --aclfile: %w", err)
	}
	g.log.Warn("the cluster has the users that this node was started with from now on")
	return nil
}

// SwapSettings implements session.SettingsSwapper.
func (m *member) SwapSettings(ctx context.Context, before, after []string) (bool, error) {
	return m.Cluster.SwapSettings(ctx, before, after)
}

// users returns the users that are stored, and whether they differ from the last ones.
func (a *settingsApplier) loadUsers(stored acl.Stored) (users *acl.Users, changed bool) {
	if l := a.Server.Limits.Load(); l != nil && l.Users.Stored == stored {
		return l.Users, false
	}
	users, err := acl.Read(a.Server.Table, stored)
	if err != nil {
		a.log.Error("this version cannot read some of the cluster's users: they may do nothing on this node", "error", err)
	}
	return users, true
}
