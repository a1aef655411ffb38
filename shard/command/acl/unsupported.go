package acl

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// errDatabases rejects Valkey's rules for databases. Ignoring them would give the user more access than intended.
const errDatabases ruleError = "Restricting a user to some databases is not supported"

// unsupportedCommands lists the commands, subcommands and categories that Redis 8.8 or Valkey 9.1 has and Troupe lacks.
// The names were taken from COMMAND LIST and ACL CAT on those servers. A command that Troupe has must never be listed,
// because a rule that denies it would be skipped.
var unsupportedCommands = strings.Fields(`
	timeseries.clusterset timeseries.refreshcluster
	client|capa client|import-source
	cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots`)

// isUnsupported reports whether a rule names a command or category that only newer servers have. Such a rule can be
// skipped safely, because the command cannot be run here anyway. Other unknown names remain errors, because a
// misspelled "-flushall" must not leave the command allowed.
func (d *Draft) isUnsupported(rule string) bool {
	if rule == "" || rule[0] != '+' && rule[0] != '-' {
		return false
	}
	name := strings.ToLower(rule[1:])
	container, _, _ := strings.Cut(name, "|")
	return slices.Contains(unsupportedCommands, name) ||
		command.InSearchModule([]byte(name)) && d.rules.Table.ByFullName([]byte(container)) == nil
}

// dropUnsupported returns a user's rules without the unsupported ones, including those inside selectors, and records
// the dropped rules in d.skipped.
func (d *Draft) dropUnsupported(user string, rules []string) (kept []string) {
	for _, rule := range rules {
		switch {
		case d.isUnsupported(rule):
			d.skipped = append(d.skipped, user+" "+rule)
		case strings.HasPrefix(rule, "(") && strings.HasSuffix(rule, ")"):
			inner := d.dropUnsupported(user, strings.Split(rule[1:len(rule)-1], " "))
			kept = append(kept, "("+strings.Join(inner, " ")+")")
		default:
			kept = append(kept, rule)
		}
	}
	return kept
}

// Skipped returns the rules that the last call to Load ignored because they name commands from newer Redis or Valkey
// versions. Each element is a user name and a rule, separated by a space.
func (d *Draft) Skipped() []string { return d.skipped }
