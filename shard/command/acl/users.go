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
)

// Users are all users of a cluster at one moment. Read makes them of their Stored form.
type Users struct {
	Stored
	// Epoch counts the changes. At 0 there is only the default user, as requirepass makes it.
	Epoch   uint64
	Default *User

	secret string // random, for signatures that all nodes can check
	byName map[string]*User
}

// Find returns a user, nil if there is none of this name.
func (us *Users) Find(name string) *User { return us.byName[name] }

// Now returns what has become of a user of earlier Users: Nobody if it was deleted.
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

// All returns the users in the order of their names.
func (us *Users) All() []*User { return sorted(us.byName) }

func sorted(byName map[string]*User) []*User {
	return slices.SortedFunc(maps.Values(byName), func(a, b *User) int { return cmp.Compare(a.Name, b.Name) })
}

// Open tells whether clients need not log in.
func (us *Users) NoAuthRequired() bool { return us.Default.on && us.Default.noPass }

// Authenticate returns the user if it is enabled and has this password, else nil.
func (us *Users) Authenticate(name, password string) *User {
	hashed := hash(password) // also for an unknown name, so that the time does not tell
	if u := us.byName[name]; u != nil && u.accepts(hashed) {
		return u
	}
	return nil
}

// SigningKey returns the key that signs a user's login tokens. It changes with the user's passwords. clusterKey must be
// the same on all nodes and unknown to clients, because otherwise a forged token would test a guessed password.
func (us *Users) SigningKey(clusterKey []byte, u *User) []byte {
	mac := hmac.New(sha256.New, clusterKey)
	fmt.Fprintf(mac, "%q %q %d %q", us.secret, u.Name, u.Created, u.LoginRules())
	return mac.Sum(nil)
}

// Draft is the next epoch of Users while it is made. After an error it must not be stored.
type Draft struct {
	rules   RuleContext
	base    *Users
	byName  map[string]*User
	skipped []string // see Skipped
}

// Draft begins a change.
func (us *Users) Draft(g RuleContext) *Draft {
	return &Draft{rules: g, base: us, byName: maps.Clone(us.byName)}
}

const (
	errName      ruleError = "Usernames can't contain spaces or null characters"
	errDefault   ruleError = "The 'default' user cannot be removed"
	errTooMany   ruleError = "Too many ACL rules for one user"
	maxRules               = 4096 // of one user at a time: patterns are compared with each other
	maxSelectors           = 256  // of one user: a command may be checked against all
)

// maxUserName limits a user's name, in bytes, because CLIENT LIST, ACL LOG and requests to other nodes repeat it.
const maxUserName = 1024

var errLongName = ruleError(fmt.Sprintf("Usernames can't be longer than %d bytes", maxUserName))

// Set is ACL SETUSER. Its error is Redis's, without the code.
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
	case u.hasUnknownCommands: // they would be lost
		return errors.New("this user has rules for commands that this node's version does not know: ask a node of the newer version")
	}
	if rule, err := d.applyRules(u, rules); err != nil {
		return ruleError("Error in ACL SETUSER modifier '" + rule + "': " + err.Error())
	}
	return nil
}

// maxRuleBytes limits the size of the rules in one ACL SETUSER, apart from passwords, which are hashed.
const maxRuleBytes = 1 << 20

// tooExpensive reports whether comparing the patterns of these rules with each other would take too long. A selector
// counts as one rule in put, so the rules in all selectors are counted here.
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

// put applies rules to a user and adds it. With an error it returns the rule that is wrong.
func (d *Draft) applyRules(u *User, rules []string) (badRule string, err error) {
	d.byName[u.Name] = u
	for i, rule := range rules {
		if err := u.apply(d.rules, rule); err != nil {
			return rule, err
		}
		if i == maxRules || len(u.Selectors) > maxSelectors {
			return rule, errTooMany
		}
	}
	u.Selectors[0].describe(d.rules.Table)
	return "", nil
}

// Delete is ACL DELUSER. It returns how many of the users there were.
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
