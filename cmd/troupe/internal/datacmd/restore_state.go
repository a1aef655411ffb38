package datacmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/command/acl"
)

// deploymentSettings lists the settings that --settings only reports. Their values suit the machines, the number of
// nodes or the network of the old cluster, and could make a new cluster refuse writes, evict keys or accept
// remote clients without a password.
// replica-read-only is here because it must keep clients from writing during the restore itself.
var deploymentSettings = []string{
	"maxclients", "maxmemory", "maxmemory-clients", "min-replicas-to-write", "protected-mode", "replica-read-only",
	"replication-factor",
}

// isArchiveSetting reports whether a setting says where or how a cluster backs up, so that a copy must not inherit it.
func isArchiveSetting(name string) bool {
	return strings.HasPrefix(name, "backup-") && name != "backup-retention"
}

// restoreSettings applies the settings of a point, either all or none. It must precede the keys, because some settings
// limit the size of values or choose their encodings.
func (r *restoreRun) restoreSettings(settings map[string][]byte) error {
	var pairs, restored, skipped []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		value := string(settings[name])
		switch shown := suggest.Quote(name) + " " + suggest.Quote(value); {
		case isArchiveSetting(name):
		// The archive is not trusted to hold only what a node would have written, such as no requirepass.
		case slices.Contains(deploymentSettings, name) || !config.IsArchivable(name):
			skipped = append(skipped, shown)
		default:
			pairs, restored = append(pairs, name, value), append(restored, shown)
		}
	}
	if r.dryRun {
		r.printf("Would restore %s.", countAndList(restored, "setting"))
		return nil
	}
	if len(pairs) > 0 {
		if _, err := r.node.Call(append([]string{"CONFIG", "SET"}, pairs...)...); err != nil {
			return fmt.Errorf("cannot restore the settings: %w\nThe cluster's data is unchanged", err)
		}
	}
	r.printf("Restored %s.", countAndList(restored, "setting"))
	if len(skipped) > 0 {
		r.printf("These settings were not restored, because they may not suit this cluster: %s. Use CONFIG SET for "+
			"those that do.", restore.Printable(strings.Join(skipped, ", ")))
	}
	return nil
}

// archivedUser is a user of a restore point.
type archivedUser struct {
	name  string
	rules []string // arguments of ACL SETUSER
}

// parseUser parses a line of ACL LIST. Each selector becomes one rule, because its patterns may contain parentheses.
func parseUser(line []byte) archivedUser {
	name, rest, _ := strings.Cut(strings.TrimPrefix(string(line), "user "), " ")
	parts := strings.Split(rest, " (")
	u := archivedUser{name, strings.Split(parts[0], " ")}
	for _, selector := range parts[1:] {
		u.rules = append(u.rules, "("+selector)
	}
	return u
}

// accepts reports whether the user is enabled and has the given password.
func (u archivedUser) accepts(password string) bool {
	return slices.Contains(u.rules, "on") && slices.Contains(u.rules, "#"+acl.HashPassword(password))
}

// restoreUsers gives the cluster the users of a point, and keeps its other users. It must be the last step, so that no
// application can log in before its keys are there.
//
// The operator's own user changes last, and only if all others have been restored, because it may lose the permission
// to continue. It does not change at all if that would revoke the password with which the operator has logged in.
func (r *restoreRun) restoreUsers(lines [][]byte) error {
	self, err := r.node.Call("ACL", "WHOAMI")
	if err != nil { // The user may be allowed to run only ACL SETUSER.
		self = cmp.Or(r.node.User, acl.DefaultName)
	}
	var users, last []archivedUser
	for _, line := range lines {
		switch u := parseUser(line); {
		case u.name != self:
			users = append(users, u)
		case r.node.Pass == "" || u.accepts(r.node.Pass):
			last = append(last, u)
		default:
			r.printf("WARNING: user %s was not restored, because that would revoke the password with which you have "+
				"logged in. Change it with ACL SETUSER.", restore.Printable(suggest.Quote(self)))
		}
	}
	var restored []string
	for _, u := range append(users, last...) {
		restored = append(restored, suggest.Quote(u.name))
		if r.dryRun {
			continue
		}
		if _, err := r.node.Call(slices.Concat([]string{"ACL", "SETUSER", u.name, "reset"}, u.rules)...); err != nil {
			return fmt.Errorf("cannot restore user %s: %w", suggest.Quote(u.name), err)
		}
	}
	if r.dryRun {
		r.printf("Would restore %s.", countAndList(restored, "user"))
		return nil
	}
	r.printf("Restored %s. Logins now need the passwords from the time of the point.", countAndList(restored, "user"))
	return nil
}

// countAndList returns a text such as "2 users: app, default". The items may come from an archive.
func countAndList(items []string, noun string) string {
	if len(items) == 0 {
		return cli.Plural(0, noun)
	}
	return cli.Plural(len(items), noun) + ": " + restore.Printable(strings.Join(items, ", "))
}

var errUsersIncomplete = errors.New("the keys have been restored, but not all users; correct the cause, and repeat " +
	"the command with --merge in place of any --replace")
