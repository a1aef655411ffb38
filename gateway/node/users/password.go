package users

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// PasswordHash returns the hash of the requirepass of a node that has not joined yet. It returns "" if there is none,
// or if the configured users override it.
func PasswordHash(store Store) string {
	users := store.current()
	if users.RequirePass == "" || !users.Default.HasPassword(users.RequirePass) {
		return ""
	}
	return acl.HashPassword(users.RequirePass)
}

// PasswordChecker returns an implementation of cluster.BootstrapOptions.CheckPassword. The check reveals a mistake in a
// node's configuration, and does not authenticate the node, which the cluster secret has already done.
//
// A returning member may have an outdated password, because a forgotten file must not keep a cluster down after a power
// failure. No node with a password may join a cluster without one, because its operator would consider it protected.
func PasswordChecker(table *command.Table) func(func(string) string, string, bool) catalog.Refusal {
	return func(setting func(string) string, hash string, returning bool) catalog.Refusal {
		users, _ := acl.Read(table, config.StoredUsers(setting)) // Errors are logged when the users are applied.
		switch {
		case users.NoAuthRequired():
			return catalog.NoPassword
		case !returning && isOutdated(users, hash):
			return catalog.WrongPassword
		}
		return catalog.Accepted
	}
}

// isOutdated reports whether the hash of a requirepass contradicts the users. The value of requirepass is irrelevant
// while nobody can log in as the default user.
func isOutdated(users *acl.Users, hash string) bool {
	return users.Default.CanLogIn() && !slices.Contains(users.Default.Passwords, hash)
}

// Difference describes how the password and the users that the node would be restarted with differ from those in force.
// It returns "" if they do not, and never includes a password. password is the requirepass that the node was started
// with. Difference reads files, so it must not be called on an event loop.
func (c *Config) Difference(store Store, password string) string {
	next := *c
	if c.Reread != nil {
		var err error
		if password, next.Lines, err = c.Reread(); err != nil {
			return "the configuration cannot be read (" + err.Error() + ")"
		}
	}
	users, configured := store.Draft()
	if next.isSet() {
		if err := next.load(configured); err != nil {
			return "the configured users cannot be loaded (" + err.Error() + ")"
		}
		if configured.File() != users.File() {
			return "the users in the aclfile or in the user directives differ from ACL LIST"
		}
	}
	if password != "" && !configured.LoadedDefault() && isOutdated(users, acl.HashPassword(password)) {
		return "requirepass is not a current password of the default user"
	}
	return ""
}
