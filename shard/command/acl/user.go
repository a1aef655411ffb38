package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// DefaultName is the name of the default user, which applies to clients that have not logged in. That user always
// exists.
const DefaultName = "default"

// User holds a user's name, passwords and permissions. Callers must not modify it.
type User struct {
	Name string
	// Created is the Users.Epoch at which the user was created, or 0 for the default user. It distinguishes the user
	// from a deleted user of the same name.
	Created uint64
	// Restricted reports whether any command, key or channel might be denied. Check can be skipped for unrestricted
	// users. Read computes the field; a Draft does not keep it up to date.
	Restricted bool
	// Selectors holds the root selector, followed by the selectors that were given in parentheses.
	Selectors []*Selector
	// Passwords are SHA-256 hashes in hexadecimal.
	Passwords []string

	enabled, noPass    bool
	skipSanitize       bool // set by skip-sanitize-payload; for display only, because payloads are always checked
	hasUnknownCommands bool // the rules name commands that this version does not support
}

var (
	// Node is the user for operations that a node performs on its own behalf. It is unrestricted and is not part of any
	// Users.
	Node = unrestrictedUser("(superuser)")
	// Nobody replaces a client's user when that user is deleted. It has no permissions.
	Nobody = &User{Name: "(deleted)", Restricted: true}
)

func unrestrictedUser(name string) *User {
	all := &Selector{commands: allCommands, allKeys: true, allChannels: true}
	return &User{Name: name, enabled: true, noPass: true, Selectors: []*Selector{all}}
}

// RuleContext holds the state on which the meaning of ACL rules depends.
type RuleContext struct {
	Table       *command.Table
	AllChannels bool // new users and selectors may use all channels (acl-pubsub-default)
}

func (rc RuleContext) newSelector() *Selector { return &Selector{allChannels: rc.AllChannels} }

func (rc RuleContext) newUser(name string, epoch uint64) *User {
	if name == DefaultName {
		epoch = 0
	}
	return &User{Name: name, Created: epoch, Selectors: []*Selector{rc.newSelector()}}
}

// clone returns a copy to which rules can be applied. Only the root selector is copied, because rules never modify the
// others.
func (u *User) clone() *User {
	c := *u
	c.Passwords, c.Selectors = slices.Clone(u.Passwords), slices.Clone(u.Selectors)
	c.Selectors[0] = u.Selectors[0].clone()
	return &c
}

// apply applies one rule. A selector in parentheses counts as one rule; see joinSelectors.
func (u *User) apply(rc RuleContext, rule string) error {
	switch word := strings.ToLower(rule); {
	case word == "":
	case word == "on" || word == "off":
		u.enabled = word == "on"
	case word == "nopass" || word == "resetpass":
		u.noPass, u.Passwords = word == "nopass", nil
	case word == "sanitize-payload" || word == "skip-sanitize-payload":
		u.skipSanitize = word == "skip-sanitize-payload"
	case word == "clearselectors":
		u.Selectors = u.Selectors[:1]
	case word == "reset":
		*u = *rc.newUser(u.Name, u.Created)
	case rule[0] == '>' || rule[0] == '<':
		return u.setPassword(HashPassword(rule[1:]), rule[0] == '>')
	case rule[0] == '#' || rule[0] == '!':
		return u.setPassword(rule[1:], rule[0] == '#')
	case rule[0] == '(' && rule[len(rule)-1] == ')':
		return u.addSelector(rc, rule[1:len(rule)-1])
	default:
		return u.Selectors[0].apply(rc.Table, rule)
	}
	return nil
}

func (u *User) addSelector(rc RuleContext, rules string) error {
	s := rc.newSelector()
	for rule := range strings.FieldsFuncSeq(rules, func(r rune) bool { return strings.ContainsRune(spaces, r) }) {
		if err := s.apply(rc.Table, rule); err != nil {
			return err
		}
	}
	u.Selectors = append(u.Selectors, s)
	return nil
}

// joinSelectors joins each run of arguments from "(" to ")" into a single rule. unmatched is the argument that opens an
// unterminated selector, if any.
func joinSelectors(args []string) (rules []string, unmatched string) {
	for len(args) > 0 {
		last := 0
		if strings.HasPrefix(args[0], "(") {
			if last = slices.IndexFunc(args, func(w string) bool { return strings.HasSuffix(w, ")") }); last < 0 {
				return nil, args[0]
			}
		}
		rules, args = append(rules, strings.Join(args[:last+1], " ")), args[last+1:]
	}
	return rules, ""
}

// HashPassword returns a password in the form of User.Passwords.
func HashPassword(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

func (u *User) setPassword(hashed string, add bool) error {
	switch at := slices.Index(u.Passwords, hashed); {
	case len(hashed) != 2*sha256.Size || strings.Trim(hashed, "0123456789abcdef") != "":
		return errHash
	case add && at < 0:
		u.noPass, u.Passwords = false, append(u.Passwords, hashed)
	case at < 0:
		return errNoPassword
	case !add:
		u.Passwords = slices.Delete(u.Passwords, at, at+1)
	}
	return nil
}

// accepts reports whether the user may log in with a password that has the given hash. Its running time does not depend
// on the hash.
func (u *User) accepts(hashed string) bool {
	same := 0
	for _, p := range u.Passwords {
		same |= subtle.ConstantTimeCompare([]byte(p), []byte(hashed))
	}
	return u.enabled && (u.noPass || same == 1)
}

// Enabled reports whether the user is on.
func (u *User) Enabled() bool { return u.enabled }

// CanLogIn reports whether there is any password with which the user can log in.
func (u *User) CanLogIn() bool { return u.enabled && (u.noPass || len(u.Passwords) > 0) }

// HasPassword reports whether password is one of the user's passwords. It does not take constant time, so clients are
// checked with Users.Authenticate instead.
func (u *User) HasPassword(password string) bool {
	return slices.Contains(u.Passwords, HashPassword(password))
}

// NoPass reports whether the user accepts any password.
func (u *User) NoPass() bool { return u.noPass }

// Flags returns the rules that ACL GETUSER shows as flags.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.enabled {
		flags[0] = "on"
	}
	if u.noPass {
		flags = append(flags, "nopass")
	}
	if u.skipSanitize {
		return append(flags, "skip-sanitize-payload")
	}
	return append(flags, "sanitize-payload")
}

// LoginRules returns the user's name followed by the rules that govern authentication, separated by spaces.
func (u *User) LoginRules() string {
	args := append([]string{u.Name}, u.Flags()...)
	for _, p := range u.Passwords {
		args = append(args, "#"+p)
	}
	return strings.Join(args, " ")
}

// Line returns the user in the format of ACL LIST and ACL files.
func (u *User) Line() string {
	parts := []string{"user", u.LoginRules(), u.Selectors[0].rules()}
	for _, s := range u.Selectors[1:] {
		parts = append(parts, "("+s.rules()+")")
	}
	return strings.Join(parts, " ")
}
