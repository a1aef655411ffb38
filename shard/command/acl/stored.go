package acl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// Stored is what a cluster keeps of its users. The zero value has the default user, who may do everything without a password.
type Stored struct {
	// Text has the epoch and the secret in its first line. Each further line is a user: Created, Login and the rules of each
	// selector, separated by tabs. Unlike an aclfile it can hold every pattern.
	Text string
	// RequirePass is the default user's only password, "" for any, unless it is Superseded.
	RequirePass string
	// Superseded tells that Text was changed after RequirePass.
	Superseded bool
}

// SameUsers reports whether s and other differ in nothing but their epoch.
func (s Stored) SameUsers(other Stored) bool {
	_, s.Text, _ = strings.Cut(s.Text, " ")
	_, other.Text, _ = strings.Cut(other.Text, " ")
	return s == other
}

// Store returns the users of the draft. random becomes their secret if they have none yet; it must have no spaces.
func (d *Draft) Store(random string) Stored {
	b := fmt.Appendf(nil, "%d %s", d.base.Epoch+1, cmp.Or(d.base.secret, random))
	for _, u := range sorted(d.byName) {
		b = fmt.Appendf(b, "\n%d\t%s", u.Created, u.LoginRules())
		for _, s := range u.Selectors {
			b = append(append(b, '\t'), s.rules()...)
		}
	}
	return Stored{Text: string(b), RequirePass: d.base.RequirePass, Superseded: true}
}

// Read returns the users that are stored. If it cannot read one, that user is disabled and may do nothing, and the
// error says so; the Users are valid in any case.
func Read(table *command.Table, s Stored) (*Users, error) {
	us := &Users{Stored: s, Default: unrestricted(DefaultName), byName: map[string]*User{}}
	var failed error
	if s.Text != "" {
		lines := strings.Split(s.Text, "\n")
		_, failed = fmt.Sscan(lines[0], &us.Epoch, &us.secret)
		for _, line := range lines[1:] {
			u, err := readUser(table, line)
			if err != nil {
				u, failed = disabled(u.Name), errors.Join(failed, fmt.Errorf("user %q: %w", u.Name, err))
			}
			us.byName[u.Name] = u
		}
		us.Default = cmp.Or(us.byName[DefaultName], disabled(DefaultName))
	}
	if !s.Superseded || s.Text == "" {
		withPassword(us.Default, s.RequirePass)
	}
	us.byName[DefaultName] = us.Default
	return us, failed
}

func disabled(name string) *User {
	return &User{Name: name, Restricted: true, Selectors: []*Selector{{commandRules: "-@all"}}}
}

// withPassword gives a new user the password of requirepass, and returns it.
func withPassword(u *User, password string) *User {
	if u.noPass, u.Passwords = password == "", nil; !u.noPass {
		u.Passwords = []string{hash(password)}
	}
	return u
}

// readUser reads a line of Stored.Text. With an error only the user's name is valid.
func readUser(table *command.Table, line string) (*User, error) {
	fields := strings.Split(line, "\t")
	if len(fields) < 3 {
		return &User{}, errSyntax
	}
	g, login := RuleContext{Table: table}, strings.Split(fields[1], " ")
	created, failed := strconv.ParseUint(fields[0], 10, 64)
	u := g.newUser(login[0], created)
	for _, rule := range login[1:] {
		failed = cmp.Or(failed, u.apply(g, rule))
	}
	u.Selectors = nil
	for _, rules := range fields[2:] {
		s := g.newSelector()
		var commands []string
		for rule := range strings.SplitSeq(rules, " ") {
			if err := s.apply(table, rule); errors.Is(err, errUnknown) {
				u.hasUnknownCommands = true
			} else if err != nil {
				return u, err
			}
			if rule[0] == '+' || rule[0] == '-' {
				commands = append(commands, rule)
			}
		}
		s.commandRules = strings.Join(commands, " ")
		u.Selectors = append(u.Selectors, s)
	}
	u.Restricted = !slices.ContainsFunc(u.Selectors, func(s *Selector) bool {
		return s.allKeys && s.allChannels && s.commands == allCommands
	})
	return u, failed
}
