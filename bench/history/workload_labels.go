package history

import (
	"context"
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// The workload Labels has several roles, each with a few keys. At any time, exactly one of those keys holds the role:
// its series has the role's labels, and lacks the label "retired". A query that finds any other number of series has an
// invalid reply.
const (
	// RoleLabel is the name of the label that holds the role.
	RoleLabel = "role"
	// SourceRole and DestinationRole are the ends of a rule, and are renamed. All samples of the source have the value
	// 1, and the rule adds them up in buckets of RuleBucket milliseconds.
	SourceRole, DestinationRole = "source", "destination"
	RuleBucket                  = 2

	// Transactions pass these roles on. Each is a register, whose value is in the label "version".
	relabeledRole, replacedRole = "relabeled", "replaced"

	keysPerRole = 4
)

// roleKeys returns the keys of a role in random order.
func (s *session) roleKeys(role string) (keys []string) {
	for _, i := range s.rand.Perm(keysPerRole) {
		keys = append(keys, s.key(ModuleKeyPrefix+role, i))
	}
	return keys
}

// runLabel returns the value of the label "run", which separates the runs that share a cluster.
func (s *session) runLabel() string { return strconv.FormatUint(s.run.options.Seed, 10) }

// withRole returns a TS.CREATE or TS.ALTER that sets the labels of a role, and the given ones.
func (s *session) withRole(name, key, role string, labels ...string) request {
	args := []string{name, key, "LABELS", "run", s.runLabel(), RoleLabel, role}
	return plain(client.Simple, append(args, labels...)...)
}

func createRoles(s *session) request {
	var parts []request
	keys := map[string][]string{}
	for _, role := range []string{SourceRole, DestinationRole, relabeledRole, replacedRole} {
		keys[role] = s.roleKeys(role)
		parts = append(parts, deleteKeys(keys[role]), s.withRole("TS.CREATE", keys[role][0], role))
	}
	for _, key := range keys[relabeledRole][1:] {
		parts = append(parts, plain(client.Simple, "TS.CREATE", key))
	}
	return multi(append(parts, plain(client.Simple, "TS.CREATERULE", keys[SourceRole][0], keys[DestinationRole][0],
		"AGGREGATION", "sum", strconv.Itoa(RuleBucket)))...)
}

func labelsTurn(_ context.Context, s *session) {
	switch s.rand.IntN(8) {
	case 0:
		s.do(s.relabel())
	case 1:
		s.do(s.replaceSeries())
	case 2, 3:
		s.do(s.sometimesNested(s.readRole(pick(s, []string{relabeledRole, replacedRole}))))
	default:
		s.ruleTurn()
	}
}

// relabel passes a role on by removing a label, so that only a negative matcher tells the difference.
func (s *session) relabel() request {
	keys := s.roleKeys(relabeledRole)
	parts := []request{s.writeRole("TS.ALTER", keys[0], relabeledRole)}
	for _, key := range keys[1:] {
		parts = append(parts, s.withRole("TS.ALTER", key, relabeledRole, "retired", "yes"))
	}
	s.rand.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	return s.atomically(parts...)
}

func (s *session) replaceSeries() request {
	keys := s.roleKeys(replacedRole)
	return s.atomically(deleteKeys(keys), s.writeRole("TS.CREATE", keys[0], replacedRole))
}

func (s *session) writeRole(name, key, role string) request {
	version := s.unique()
	r := s.withRole(name, key, role, "version", version)
	r.steps = []step{{kind: stepSet, key: s.key(role, "register"), value: version}}
	return r
}

func (s *session) readRole(role string) request {
	return command(step{kind: stepGet, key: s.key(role, "register")}, func(v client.Value, s *step) bool {
		if len(v.Elems) != 1 || len(v.Elems[0].Elems) != 3 {
			return false
		}
		labels := v.Elems[0].Elems[1].Elems
		return len(labels) == 1 && len(labels[0].Elems) == 2 && decodeValue(labels[0].Elems[1], s)
	}, "TS.MGET", "SELECTED_LABELS", "version", "FILTER", "run="+s.runLabel(), RoleLabel+"="+role, "retired=")
}

func auditRoles(s *session) []request {
	return []request{s.readRole(relabeledRole), s.readRole(replacedRole)}
}

// ruleTurn checks the rule, and then renames one of its ends or adds a sample. Another client may have renamed the key
// in between. TS.MADD then has no effect, whereas TS.ADD would create a series.
func (s *session) ruleTurn() {
	op := s.do(checked(RuleHolds, append(RuleQuery(), "run="+s.runLabel())...))
	if op.Outcome != Done {
		return
	}
	keyAt := func(i int) string { return string(op.Replies[0].Elems[i].Elems[0].Text) }
	switch destination, source := keyAt(0), keyAt(1); s.rand.IntN(4) {
	case 0:
		s.do(s.renameRole(destination, DestinationRole))
	case 1:
		s.do(s.renameRole(source, SourceRole))
	default:
		timestamp := s.run.progress[s.workload].appends[0].Add(1)
		s.do(plain(client.Array, "TS.MADD", source, strconv.FormatInt(timestamp, 10), "1"))
	}
}

func (s *session) renameRole(from, role string) request {
	return plain(client.Simple, "RENAME", from, s.roleKeys(role)[0]).orFailsWith("no such key")
}

// RuleQuery returns a command that adds up the samples at each end of the rule of the workload Labels.
func RuleQuery() []string {
	return []string{
		"TS.MRANGE", "-", "+", "LATEST", "AGGREGATION", "sum", strconv.Itoa(math.MaxInt32),
		"FILTER", RoleLabel + "=(" + SourceRole + "," + DestinationRole + ")",
	}
}

// RuleHolds reports whether a reply to RuleQuery has each end of the rule once, and the same sum for both.
func RuleHolds(v client.Value) bool {
	if len(v.Elems) != 2 {
		return false
	}
	var sums [2]string
	for i, role := range []string{DestinationRole, SourceRole} {
		sum, ok := sampleOf(v.Elems[i])
		if !ok || !strings.HasPrefix(string(v.Elems[i].Elems[0].Text), ModuleKeyPrefix+role) {
			return false
		}
		sums[i] = sum
	}
	return sums[0] == sums[1]
}
