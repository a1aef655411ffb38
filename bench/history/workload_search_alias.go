package history

import (
	"fmt"
	"net"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// The clients of the workload Search also build further indexes on the same keys, move one alias among them, add fields
// to them and drop them. These rules apply:
//
//   - The alias is checked as a register. Its value is the unique suffix of the name of its current index.
//   - A query through the alias finds all accounts, whatever is being changed.
//   - Each further index is a register, whose value is the name of its last field.
//   - A query on that field is refused, or finds all accounts. On one connection, it is never refused after it has
//     been answered, or after FT.INFO has shown the end of the backfill. A Rollback can undo that, but ends
//     the connection.

// ownIndex describes the last index that a session has given the alias. No other session changes that index.
type ownIndex struct {
	name  string // "" if there is none
	built builtField
}

// builtField is a field that a connection has seen to be ready for queries.
type builtField struct {
	name   string
	socket net.Conn
}

// lastCreatedField is the last field of session.createIndex.
const lastCreatedField = "version"

// writesRegister returns r with a step that sets a register.
func (r request) writesRegister(key, value string) request {
	r.steps = []step{{kind: stepSet, key: key, value: value}}
	return r
}

func (s *session) searchAlias() string { return s.searchIndex() + "alias" }

func aliasTurn(s *session) {
	switch choice := s.rand.IntN(16); {
	case choice == 0:
		s.replaceOwnIndex()
	case choice == 1 && s.ownIndex.name != "":
		s.alterOwnIndex()
	case choice < 6 && s.ownIndex.name != "":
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
	for _, r := range []request{
		s.createIndex(name).writesRegister(name, lastCreatedField),
		plain(client.Simple, "FT.ALIASUPDATE", s.searchAlias(), name).writesRegister(s.searchAlias(), suffix),
	} {
		op := s.do(r)
		if op.Outcome != Done {
			return
		}
	}
	s.ownIndex = ownIndex{name: name}
	if previous != "" {
		s.do(plain(client.Simple, "FT.DROPINDEX", previous).writesRegister(previous, "dropped").
			orFailsWith("Unknown Index name", step{kind: stepGet, key: previous}))
	}
}

// alterOwnIndex adds a field, which indexes the number of each account.
func (s *session) alterOwnIndex() {
	name, field := s.ownIndex.name, fmt.Sprintf("id%x", s.unique())
	op := s.do(plain(client.Simple, "FT.ALTER", name, "SCHEMA", "ADD", "id", "AS", field, "NUMERIC").
		writesRegister(name, field).orFailsWith("no such index", step{kind: stepGet, key: name}))
	if op.Outcome == Done {
		s.checkAddedField()
	}
}

func (s *session) checkAddedField() {
	own, last := &s.ownIndex, builtField{socket: s.socket}
	s.do(command(step{kind: stepGet, key: own.name}, func(v client.Value, read *step) bool {
		for _, field := range infoEntry(v, "attributes").Elems {
			last.name = string(infoEntry(field, "attribute").Text)
		}
		if isNumber(infoEntry(v, "indexing"), 0) {
			own.built = last
		}
		read.value = last.name
		return last.name != "" || isErrorWith(v, "no such index")
	}, "FT.INFO", own.name))
	if last.name == "" || last.name == lastCreatedField {
		return
	}
	s.do(checked(func(v client.Value) bool {
		if isErrorWith(v, "Unknown field") {
			return own.built != last
		}
		own.built = last
		return AccountsHold(v)
	}, append(sortedSearch(own.name, "@"+last.name+":[0 +inf]", "balance"), "DIALECT", "2")...))
}
