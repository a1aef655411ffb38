package history

import "strings"

// checkGenerations requires that every command on all shards has found one complete generation. Any shard may hold some
// of its keys, so nothing can be required after a loss of data.
func (c *checker) checkGenerations() {
	if c.options.Lost != nil {
		return
	}
	for _, a := range c.accesses(func(s *step) bool { return s.kind == stepKeys || s.kind == stepKeyCount }) {
		count, generations := a.version, map[string]bool{}
		for _, key := range a.values {
			generation, _, _ := strings.Cut(key, ":")
			count, generations[generation] = count+1, true
		}
		switch {
		case !a.observed:
		case len(generations) > 1:
			c.report(Torn, []*txn{a.txn}, "#%d found the keys of %d generations in database %s",
				a.txn.ID, len(generations), a.key)
		case count != keysIn(a.key):
			c.report(WrongTotal, []*txn{a.txn}, "#%d found %d keys in database %s instead of %d",
				a.txn.ID, count, a.key, keysIn(a.key))
		}
	}
}
