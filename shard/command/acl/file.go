package acl

import (
	"errors"
	"fmt"
	"strings"
)

// File returns the users in ACL file format.
func (us *Users) File() string { return formatFile(us.byName) }

// File returns the draft's users in ACL file format.
func (d *Draft) File() string { return formatFile(d.byName) }

func formatFile(byName map[string]*User) string {
	var b strings.Builder
	for _, u := range sortedUsers(byName) {
		b.WriteString(u.Line() + "\n")
	}
	return b.String()
}

// Load replaces all users with those in an ACL file. If the file does not define the default user, that user is
// unrestricted and, if requirepass is set, keeps its passwords. The error lists every invalid line along with the
// file's name, and never contains a password. Rules that name commands from newer Redis or Valkey versions are ignored;
// see Skipped.
func (d *Draft) Load(name, text string) error {
	clear(d.byName)
	d.skipped = nil
	var problems []string
	for i, line := range strings.Split(text, "\n") {
		if line = strings.Trim(line, spaces); line == "" || line[0] == '#' {
			continue
		}
		if problem := d.loadLine(name, i+1, strings.Split(line, " ")); problem != "" {
			problems = append(problems, problem)
		}
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, " "))
	}
	if d.loadedDefault = d.byName[DefaultName] != nil; !d.loadedDefault {
		u := withPassword(unrestrictedUser(DefaultName), d.base.RequirePass)
		if !u.noPass && !d.base.Default.noPass {
			u.Passwords = d.base.Default.Passwords // ACL SETUSER may have revoked the value of requirepass.
		}
		d.byName[DefaultName] = u
	}
	return nil
}

// LoadedDefault reports whether Load has found a definition of the default user, which overrides requirepass.
func (d *Draft) LoadedDefault() bool { return d.loadedDefault }

// loadLine adds the user defined by one line, or returns a description of the problem.
func (d *Draft) loadLine(file string, number int, args []string) (problem string) {
	location := fmt.Sprintf("%s:%d", file, number)
	if args[0] != "user" || len(args) < 2 {
		return location + " should start with user keyword followed by the username."
	}
	name := args[1]
	rules, unmatched := joinSelectors(args[2:])
	switch {
	case strings.ContainsAny(name, spaces):
		return location + ": username contains invalid characters."
	case len(name) > maxUserName:
		return fmt.Sprintf("%s: %v.", location, errLongName)
	case d.byName[name] != nil:
		return fmt.Sprintf("WARNING: Duplicate user '%s' found on line %d.", name, number)
	case unmatched != "":
		return location + ": Unmatched parenthesis in selector definition."
	}
	switch rule, err := d.applyRules(d.rules.newUser(name, d.base.Epoch+1), d.dropUnsupported(name, rules)); {
	case errors.Is(err, errUnknown):
		return fmt.Sprintf("%s: Error in applying operation '%s': %v.", location, rule, err)
	case err != nil: // do not echo the rule, which may be a password
		return fmt.Sprintf("%s: %v.", location, err)
	}
	return ""
}
