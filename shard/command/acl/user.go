package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// DefaultName is the user of clients that have not logged in. It always exists.
const DefaultName = "default"

// User is a name, its passwords and what it may do. Callers must not change it.
type User struct {
	Name string
	// Created is the epoch of Users that first had it, 0 for the default user. It tells the user from an earlier one of its name.
	Created uint64
	// Restricted tells that some command, key or channel may be forbidden. Others need no Check.
	Restricted bool
	// Selectors has the user's own rules first, and then those in parentheses.
	Selectors []*Selector
	// Passwords are SHA-256 hashes in hexadecimal.
	Passwords []string

	on, noPass         bool
	sanitize           string // the last rule about payloads. It is only shown, as payloads are always checked
	hasUnknownCommands bool   // its rules name commands that this version does not have
}

var (
	// Node is the user of what a node does on its own behalf. It may do everything, and is in no set of Users.
	Node = unrestricted("(superuser)")
	// Nobody is the user of a client whose user was deleted. It may do nothing.
	Nobody = &User{Name: "(deleted)", Restricted: true}
)

func unrestricted(name string) *User {
	all := &Selector{commands: allCommands, allKeys: true, allChannels: true, commandRules: "+@all"}
	return &User{Name: name, on: true, noPass: true, Selectors: []*Selector{all}}
}

// Grammar is what the meaning of rules depends on.
type RuleContext struct {
	Table       *command.Table
	AllChannels bool // new users and selectors have all channels: acl-pubsub-default
}

func (g RuleContext) newSelector() *Selector { return &Selector{allChannels: g.AllChannels} }

func (g RuleContext) newUser(name string, epoch uint64) *User {
	if name == DefaultName {
		epoch = 0
	}
	return &User{Name: name, Created: epoch, Selectors: []*Selector{g.newSelector()}}
}

// clone returns a copy to which rules can be applied. These change the first selector only.
func (u *User) clone() *User {
	c := *u
	c.Passwords, c.Selectors = slices.Clone(u.Passwords), slices.Clone(u.Selectors)
	c.Selectors[0] = u.Selectors[0].clone()
	return &c
}

// apply carries out one rule. A selector in parentheses is one rule, see joinSelectors.
func (u *User) apply(g RuleContext, rule string) error {
	switch word := strings.ToLower(rule); {
	case word == "":
	case word == "on" || word == "off":
		u.on = word == "on"
	case word == "nopass" || word == "resetpass":
		u.noPass, u.Passwords = word == "nopass", nil
	case word == "sanitize-payload" || word == "skip-sanitize-payload":
		u.sanitize = word
	case word == "clearselectors":
		u.Selectors = u.Selectors[:1]
	case word == "reset":
		*u = *g.newUser(u.Name, u.Created)
		u.sanitize = "sanitize-payload"
	case rule[0] == '>' || rule[0] == '<':
		return u.setPassword(hash(rule[1:]), rule[0] == '>')
	case rule[0] == '#' || rule[0] == '!':
		return u.setPassword(rule[1:], rule[0] == '#')
	case rule[0] == '(' && rule[len(rule)-1] == ')':
		return u.addSelector(g, rule[1:len(rule)-1])
	default:
		return u.Selectors[0].apply(g.Table, rule)
	}
	return nil
}

func (u *User) addSelector(g RuleContext, rules string) error {
	s := g.newSelector()
	for rule := range strings.FieldsFuncSeq(rules, func(r rune) bool { return strings.ContainsRune(spaces, r) }) {
		if err := s.apply(g.Table, rule); err != nil {
			return err
		}
	}
	s.describe(g.Table)
	u.Selectors = append(u.Selectors, s)
	return nil
}

// joinSelectors makes one rule of the words from "(" to ")". unmatched is the word that opens a selector without an end.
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

func hash(password string) string {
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

// accepts tells whether the user may log in with a password of this hash. Its time does not depend on the hash.
func (u *User) accepts(hashed string) bool {
	same := 0
	for _, p := range u.Passwords {
		same |= subtle.ConstantTimeCompare([]byte(p), []byte(hashed))
	}
	return u.on && (u.noPass || same == 1)
}

// NoPass tells whether any password will do.
func (u *User) NoPass() bool { return u.noPass }

// Flags returns the rules that ACL GETUSER shows as flags.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.on {
		flags[0] = "on"
	}
	if u.noPass {
		flags = append(flags, "nopass")
	}
	if u.sanitize != "" {
		flags = append(flags, u.sanitize)
	}
	return flags
}

// Login returns the name and the rules that decide who may log in as the user, separated by spaces.
func (u *User) LoginRules() string {
	args := append([]string{u.Name}, u.Flags()...)
	for _, p := range u.Passwords {
		args = append(args, "#"+p)
	}
	return strings.Join(args, " ")
}

// Line returns the user as ACL LIST and an aclfile have it.
func (u *User) Line() string {
	parts := []string{"user", u.LoginRules(), u.Selectors[0].rules()}
	for _, s := range u.Selectors[1:] {
		parts = append(parts, "("+s.rules()+")")
	}
	return strings.Join(parts, " ")
}
