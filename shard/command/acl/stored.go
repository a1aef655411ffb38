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

// Stored is the form in which the catalog stores users. The zero value contains only the default user, who is
// unrestricted and needs no password.
type Stored struct {
	// Text holds the epoch and the secret on its first line. Each subsequent line describes one user with tab-separated
	// fields: Created, LoginRules, and the rules of each selector. Unlike an ACL file, this format can represent every
	// pattern.
	Text string
	// RequirePass is the default user's only password, unless Superseded is set. If it is empty, any password is
	// accepted.
	RequirePass string
	// Superseded reports whether Text was changed more recently than RequirePass.
	Superseded bool
}

// SameUsers reports whether s and other are equal apart from their epoch.
func (s Stored) SameUsers(other Stored) bool {
	_, s.Text, _ = strings.Cut(s.Text, " ")
	_, other.Text, _ = strings.Cut(other.Text, " ")
	return s == other
}

// Store returns the draft's users in stored form. If no signing secret has been stored yet, it uses newSecret, which
// must not contain spaces.
func (d *Draft) Store(newSecret string) Stored {
	b := fmt.Appendf(nil, "%d %s", d.base.Epoch+1, cmp.Or(d.base.secret, newSecret))
	for _, u := range sortedUsers(d.byName) {
		b = fmt.Appendf(b, "\n%d\t%s", u.Created, u.LoginRules())
		for _, s := range u.Selectors {
			b = append(append(b, '\t'), s.rules()...)
		}
	}
	return Stored{Text: string(b), RequirePass: d.base.RequirePass, Superseded: true}
}

// Read parses stored users. A user that cannot be parsed is disabled, loses all permissions and is named in the error.
// The returned Users are valid even if there is an error.
func Read(table *command.Table, s Stored) (*Users, error) {
	us := &Users{Stored: s, Default: unrestrictedUser(DefaultName), byName: map[string]*User{}}
	var errs error
	if s.Text != "" {
		lines := strings.Split(s.Text, "\n")
		_, errs = fmt.Sscan(lines[0], &us.Epoch, &us.secret)
		for _, line := range lines[1:] {
			u, err := readUser(table, line)
			if err != nil {
				u, errs = disabledUser(u.Name), errors.Join(errs, fmt.Errorf("user %q: %w", u.Name, err))
			}
			us.byName[u.Name] = u
		}
		us.Default = cmp.Or(us.byName[DefaultName], disabledUser(DefaultName))
	}
	if !s.Superseded || s.Text == "" {
		withPassword(us.Default, s.RequirePass)
	}
	us.byName[DefaultName] = us.Default
	return us, errs
}

func disabledUser(name string) *User {
	return &User{Name: name, Restricted: true, Selectors: []*Selector{{}}}
}

// withPassword makes password the only password of the newly created user u, and returns u. As with requirepass, an
// empty password means that none is required.
func withPassword(u *User, password string) *User {
	if u.noPass, u.Passwords = password == "", nil; !u.noPass {
		u.Passwords = []string{HashPassword(password)}
	}
	return u
}

// readUser parses a line of Stored.Text. On error, only the name of the returned user is valid.
func readUser(table *command.Table, line string) (*User, error) {
	fields := strings.Split(line, "\t")
	if len(fields) < 3 {
		return &User{}, errSyntax
	}
	rc, login := RuleContext{Table: table}, strings.Split(fields[1], " ")
	created, firstErr := strconv.ParseUint(fields[0], 10, 64)
	u := rc.newUser(login[0], created)
	for _, rule := range login[1:] {
		firstErr = cmp.Or(firstErr, u.apply(rc, rule))
	}
	u.Selectors = nil
	for _, rules := range fields[2:] {
		s := rc.newSelector()
		for rule := range strings.SplitSeq(rules, " ") {
			// An unknown name is skipped, because a node with a newer version may have written the rule.
			if err := s.apply(table, rule); errors.Is(err, errUnknown) {
				u.hasUnknownCommands = true
				s.recordCommandRule(rule)
			} else if err != nil {
				return u, err
			}
		}
		u.Selectors = append(u.Selectors, s)
	}
	u.Restricted = !slices.ContainsFunc(u.Selectors, func(s *Selector) bool {
		return s.allKeys && s.allChannels && s.commands == allCommands
	})
	return u, firstErr
}
