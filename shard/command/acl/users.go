package acl

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/command"
)

// Users is an immutable snapshot of all users of a cluster. Read builds it from the Stored form.
type Users struct {
	Stored
	// Epoch counts the changes to the users. At epoch 0 there is only the default user, as configured by requirepass.
	Epoch   uint64
	Default *User

	secret string // random value for signatures that every node can verify
	byName map[string]*User
}

// Find returns the user with the given name, or nil.
func (us *Users) Find(name string) *User { return us.byName[name] }

// Current returns the current version of a user from an earlier snapshot, or Nobody if that user has been deleted.
func (us *Users) Current(u *User) *User {
	switch current := us.byName[u.Name]; {
	case u == Node || u == Nobody:
		return u
	case current == nil || current.Created != u.Created:
		return Nobody
	default:
		return current
	}
}

// All returns the users, sorted by name.
func (us *Users) All() []*User { return sortedUsers(us.byName) }

func sortedUsers(byName map[string]*User) []*User {
	return slices.SortedFunc(maps.Values(byName), func(a, b *User) int { return cmp.Compare(a.Name, b.Name) })
}

// NoAuthRequired reports whether clients can run commands without logging in.
func (us *Users) NoAuthRequired() bool { return us.Default.enabled && us.Default.noPass }

// HasAdministrator reports whether any user can log in and change the users.
func (us *Users) HasAdministrator(table *command.Table) bool {
	setUser, load := table.ByFullName([]byte("acl|setuser")), table.ByFullName([]byte("acl|load"))
	for _, u := range us.byName {
		if u.CanLogIn() && (u.MayRun(setUser, nil) || u.MayRun(load, nil)) {
			return true
		}
	}
	return false
}

// Authenticate returns the named user if it is enabled and accepts password, and nil otherwise.
func (us *Users) Authenticate(name, password string) *User {
	hashed := HashPassword(password) // hash even for an unknown name, so that timing does not reveal which users exist
	if u := us.byName[name]; u != nil && u.accepts(hashed) {
		return u
	}
	return nil
}

// SigningKey returns the key that signs a user's login tokens. The key changes whenever the user's passwords do.
// clusterKey must be the same on all nodes. It must also be kept from clients, who could otherwise test password
// guesses by forging tokens.
func (us *Users) SigningKey(clusterKey []byte, u *User) []byte {
	mac := hmac.New(sha256.New, clusterKey)
	fmt.Fprintf(mac, "%q %q %d %q", us.secret, u.Name, u.Created, u.LoginRules())
	return mac.Sum(nil)
}

// Draft accumulates changes that will become the next epoch of Users. If any of its methods fails, the draft must be
// discarded.
type Draft struct {
	rules   RuleContext
	base    *Users
	byName  map[string]*User
	skipped []string // see Skipped

	loadedDefault bool // see LoadedDefault
}

// Draft starts a change to the users.
func (us *Users) Draft(rc RuleContext) *Draft {
	return &Draft{rules: rc, base: us, byName: maps.Clone(us.byName)}
}

const (
	errName      ruleError = "Usernames can't contain spaces or null characters"
	errDefault   ruleError = "The 'default' user cannot be removed"
	errTooMany   ruleError = "Too many ACL rules for one user"
	maxRules               = 4096 // per user and call; bounds the pairwise comparison of patterns
	maxSelectors           = 256  // per user, because a command may be checked against all of them
)

// maxUserName is the maximum length of a user name in bytes. The limit exists because the name is included in CLIENT
// LIST, ACL LOG and requests to other nodes.
const maxUserName = 1024

var errLongName = ruleError(fmt.Sprintf("Usernames can't be longer than %d bytes", maxUserName))

// Set implements ACL SETUSER. Its errors use Redis's wording, without the error code.
func (d *Draft) Set(name string, args []string) error {
	rules, unmatched := joinSelectors(args)
	u := cmp.Or(d.byName[name], d.rules.newUser(name, d.base.Epoch+1)).clone()
	switch {
	case strings.ContainsAny(name, spaces):
		return errName
	case len(name) > maxUserName:
		return errLongName
	case unmatched != "":
		return ruleError("Unmatched parenthesis in acl selector starting at '" + unmatched + "'.")
	case tooExpensive(rules):
		return errTooMany
	case u.hasUnknownCommands: // the rules for those commands would be lost
		return errors.New("this user has rules for commands that this node's version does not support; run the " +
			"command on an upgraded node")
	}
	if rule, err := d.applyRules(u, rules); err != nil {
		return ruleError("Error in ACL SETUSER modifier '" + rule + "': " + err.Error())
	}
	return nil
}

// maxRuleBytes limits the total size of the rules in one ACL SETUSER. Passwords do not count, because only their hashes
// are kept.
const maxRuleBytes = 1 << 20

// tooExpensive reports whether the pairwise comparison of the patterns in rules would take too long. It counts the
// rules inside selectors, because applyRules counts each selector as a single rule.
func tooExpensive(rules []string) bool {
	size, inSelectors := 0, 0
	for _, rule := range rules {
		if strings.HasPrefix(rule, ">") || strings.HasPrefix(rule, "<") {
			continue
		}
		if size += len(rule); size > maxRuleBytes {
			return true
		}
		if strings.HasPrefix(rule, "(") {
			inSelectors += len(strings.FieldsFunc(rule, func(r rune) bool { return strings.ContainsRune(spaces, r) }))
		}
	}
	return inSelectors > maxRules
}

// applyRules applies rules to u and adds u to the draft. On error, it also returns the offending rule.
func (d *Draft) applyRules(u *User, rules []string) (badRule string, err error) {
	// Rules change a user and its root selector, so neither may have been published (users.md, invariant 1).
	if published := d.base.byName[u.Name]; invariants.Enabled && published != nil &&
		u.Selectors[0] == published.Selectors[0] {
		panic(fmt.Sprintf("acl: the published user %q is about to change", u.Name))
	}
	d.byName[u.Name] = u
	for i, rule := range rules {
		if err := u.apply(d.rules, rule); err != nil {
			return rule, err
		}
		if i == maxRules || len(u.Selectors) > maxSelectors {
			return rule, errTooMany
		}
	}
	return "", nil
}

// ResetDefault enables the default user, gives it all permissions, and makes password its only password.
func (d *Draft) ResetDefault(password string) {
	d.byName[DefaultName] = withPassword(unrestrictedUser(DefaultName), password)
}

// Delete implements ACL DELUSER. It returns the number of users that were deleted.
func (d *Draft) Delete(names []string) (int, error) {
	if slices.Contains(names, DefaultName) {
		return 0, errDefault
	}
	before := len(d.byName)
	for _, name := range names {
		delete(d.byName, name)
	}
	return before - len(d.byName), nil
}
