package history

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// The clients of the workload Search also build further indexes on the same keys, move one alias among them, add fields
// to them and drop them. These rules apply:
//
//   - The alias is a register, whose value is the suffix that distinguishes its index from the first one.
//   - A query through the alias finds all accounts, whatever is being changed.
//   - A query on an added field is refused, or finds all accounts. It is never refused after it has been answered, or
//     after FT.INFO has shown the end of the backfill.

// ownIndex describes the last index that a session has given the alias. No other session changes that index.
type ownIndex struct {
	name    string // "" if there is none
	field   string // the last field that has been added, or ""
	isBuilt bool   // The session has seen that queries can use that field.
}

func (s *session) searchAlias() string { return s.searchIndex() + "alias" }

func aliasTurn(s *session) {
	switch choice := s.rand.IntN(16); {
	case choice == 0:
		s.replaceOwnIndex()
	case choice == 1 && s.ownIndex.name != "":
		s.alterOwnIndex()
	case choice < 6 && s.ownIndex.field != "":
		s.checkAddedField()
	case choice < 10:
		s.do(s.readAlias())
	default:
		s.do(s.sometimesNested(pick(s, []request{listAccounts(s.searchAlias()), sumAccounts(s.searchAlias())})))
	}
}

func (s *session) readAlias() request {
	first := s.searchIndex()
	return command(step{kind: stepGet, key: s.searchAlias()}, func(v client.Value, read *step) (ok bool) {
		read.value, ok = strings.CutPrefix(string(infoEntry(v, "index_name").Text), first)
		return ok
	}, "FT.INFO", s.searchAlias())
}

func infoEntry(info client.Value, name string) client.Value {
	for i := 1; i < len(info.Elems); i += 2 {
		if string(info.Elems[i-1].Text) == name {
			return info.Elems[i]
		}
	}
	return client.Value{}
}

// replaceOwnIndex moves the alias to a new index, after which it cannot refer to the session's previous one again.
func (s *session) replaceOwnIndex() {
	suffix, previous := s.unique(), s.ownIndex.name
	name := s.searchIndex() + suffix
	move := plain(client.Simple, "FT.ALIASUPDATE", s.searchAlias(), name)
	move.steps = []step{{kind: stepSet, key: s.searchAlias(), value: suffix}}
	for _, r := range []request{s.createIndex(name), move} {
		op := s.do(r)
		if op.Outcome != Done {
			return
		}
	}
	s.ownIndex = ownIndex{name: name}
	if previous != "" {
		s.do(plain(client.Simple, "FT.DROPINDEX", previous))
	}
}

// alterOwnIndex adds a field, which indexes the number of each account.
func (s *session) alterOwnIndex() {
	field := fmt.Sprintf("id%x", s.unique())
	op := s.do(plain(client.Simple, "FT.ALTER", s.ownIndex.name, "SCHEMA", "ADD", "id", "AS", field, "NUMERIC"))
	if op.Outcome == Done {
		s.ownIndex.field, s.ownIndex.isBuilt = field, false
		s.checkAddedField()
	}
}

func (s *session) checkAddedField() {
	own := &s.ownIndex
	describe := checked(func(v client.Value) bool {
		own.isBuilt = own.isBuilt || isNumber(infoEntry(v, "indexing"), 0)
		return strings.Contains(infoEntry(v, "attributes").Format(), own.field)
	}, "FT.INFO", own.name)
	query := checked(func(v client.Value) bool {
		if isErrorWith(v, "Unknown field") {
			return !own.isBuilt
		}
		own.isBuilt = true
		return AccountsHold(v)
	}, append(sortedSearch(own.name, "@"+own.field+":[0 +inf]", "balance"), "DIALECT", "2")...)
	described := s.do(describe)
	if described.Outcome == Done {
		s.do(query)
	}
}
