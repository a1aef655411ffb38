package history

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

// The workload Search has an index whose hashes are of three kinds. A query that contradicts one of these rules has
// an invalid reply:
//
//   - Each account exists under exactly one key. Its indexed "balance" equals its "copy", which is not indexed. The
//     balances add up to 0, and so do the fields "reserve", whose changes leave the index as it is.
//   - The indexed "version" of a register equals its "copy". Registers are otherwise checked like strings.
//   - One claim exists if its counter is odd, and none otherwise.
const (
	fixedAccounts, renamedAccounts = 6, 2
	searchAccounts                 = fixedAccounts + renamedAccounts
	keysPerRenamedAccount          = 3

	// The even groups have a single register, and the odd ones have groupSize.
	searchGroups = 4

	// toggleClaim inserts a claim if a search finds none, and otherwise deletes it. It uses the counter last, so that
	// the counter's lock does not protect the search.
	toggleClaim = `local function find() ` +
		`return redis.call('FT.SEARCH',ARGV[1],'@kind:{claim}','NOCONTENT','TIMEOUT',0) end ` +
		`local found=find() ` +
		`if found[1]==0 then redis.call('HSET',ARGV[2],'kind','claim') else redis.call('DEL',found[2]) end ` +
		`return {found[1],find()[1],redis.call('INCR',ARGV[3])}`
)

// searchIndex returns the name of the run's index, which is also the prefix of its keys.
func (s *session) searchIndex() string {
	return fmt.Sprintf("%ssearch-%x-", ModuleKeyPrefix, s.run.options.Seed)
}

func (s *session) accountKey(account, alternative int) string {
	return s.key(s.searchIndex()+"account", fmt.Sprintf("%d-%d", account, alternative))
}

func (s *session) claimCounter() string { return s.key("claims", 0) }

func (s *session) createIndex(name string) request {
	return plain(client.Simple, "FT.CREATE", name, "PREFIX", "1", s.searchIndex(),
		"SCHEMA", "kind", "TAG", "balance", "NUMERIC", "SORTABLE", "version", "TAG", "SORTABLE")
}

func createSearchIndex(s *session) request {
	parts := []request{
		s.createIndex(s.searchIndex()).orFailsWith("already exists"),
		plain(client.Simple, "FT.ALIASUPDATE", s.searchAlias(), s.searchIndex()),
	}
	for i := range searchAccounts {
		parts = append(parts, plain(client.Int, "HSET", s.accountKey(i, 0),
			"kind", "account", "id", strconv.Itoa(i), "balance", "0", "copy", "0", "reserve", "0"))
	}
	return multi(parts...)
}

func searchTurn(_ context.Context, s *session) {
	index, group := s.searchIndex(), s.rand.IntN(searchGroups)
	switch s.rand.IntN(20) {
	case 0, 1, 2:
		s.do(s.atomically(s.transferFields("balance", "copy")...))
	case 3:
		s.do(s.atomically(s.transferFields("reserve")...))
	case 4:
		s.do(s.abortedTransfer())
	case 5:
		s.do(s.renameAccount())
	case 6:
		s.do(claimRequest(index, s.key(index+"claim", s.unique()), s.claimCounter()))
	case 7, 8:
		written := s.do(s.writeIndexedGroup(group))
		if written.Outcome == Done {
			s.do(s.searchGroup(group))
		}
	case 9, 10:
		s.do(s.sometimesNested(s.searchGroup(group)))
	case 11:
		s.do(s.sometimesNested(pick(s, []request{searchCreditors(index), searchClaims(index)})))
	case 12, 13, 14, 15:
		aliasTurn(s)
	default:
		s.do(s.sometimesNested(pick(s, []request{listAccounts(index), sumAccounts(index)})))
	}
}

func auditSearch(s *session) []request {
	reads := []request{listAccounts(s.searchIndex()), sumAccounts(s.searchIndex()), readCounter(s.claimCounter())}
	for group := range searchGroups {
		reads = append(reads, s.searchGroup(group))
	}
	return append(reads, s.readAlias(), listAccounts(s.searchAlias()))
}

// transferFields returns the commands that move one amount between two accounts in each of the fields.
func (s *session) transferFields(fields ...string) (parts []request) {
	accounts, amount := s.rand.Perm(fixedAccounts), 1+s.rand.IntN(100)
	for _, field := range fields {
		parts = append(parts,
			plain(client.Int, "HINCRBY", s.accountKey(accounts[0], 0), field, strconv.Itoa(-amount)),
			plain(client.Int, "HINCRBY", s.accountKey(accounts[1], 0), field, strconv.Itoa(amount)))
	}
	return parts
}

// abortedTransfer returns an incomplete transfer that is rolled back, because it ends by exceeding a limit.
func (s *session) abortedTransfer() request {
	pattern := "*" + strings.Repeat("?", glob.MaxSegment+1)
	tooComplex := plain(client.Array, "HSCAN", s.accountKey(0, 0), "0", "MATCH", pattern)
	r := s.atomically(append(s.transferFields("balance", "copy")[1:], tooComplex)...)
	r.decode = func(v client.Value, _ []step) bool { return isErrorWith(v, reply.Undone) }
	return r
}

func (s *session) renameAccount() request {
	account, keys := fixedAccounts+s.rand.IntN(renamedAccounts), s.rand.Perm(keysPerRenamedAccount)
	from, to := s.accountKey(account, keys[0]), s.accountKey(account, keys[1])
	return plain(client.Simple, "RENAME", from, to).orFailsWith("no such key")
}

func claimRequest(index, key, counter string) request {
	return command(step{kind: stepIncrement, key: counter}, func(v client.Value, s *step) bool {
		return len(v.Elems) == 3 && decodeCount(v.Elems[2], s) &&
			isNumber(v.Elems[0], 1-s.version%2) && isNumber(v.Elems[1], s.version%2)
	}, "EVAL", toggleClaim, "0", index, key, counter)
}

func isNumber(v client.Value, n int) bool { return string(v.Text) == strconv.Itoa(n) }

// checked returns a request without steps, whose reply must satisfy holds.
func checked(holds func(client.Value) bool, args ...string) request {
	return request{commands: [][]string{args}, decode: func(v client.Value, _ []step) bool { return holds(v) }}
}

func searchClaims(index string) request {
	return checked(func(v client.Value) bool {
		claims := len(v.Elems) - 1
		return (claims == 0 || claims == 1) && isNumber(v.Elems[0], claims)
	}, "FT.SEARCH", index, "@kind:{claim}", "NOCONTENT", "TIMEOUT", "0")
}

// sortedSearch returns a search whose reply has a field of each document twice: as it is indexed, and as it is loaded.
func sortedSearch(index, query, field string) []string {
	return []string{"FT.SEARCH", index, query, "SORTBY", field, "WITHSORTKEYS", "TIMEOUT", "0"}
}

// documentsOf returns the fields of each key in a reply to sortedSearch. It reports whether the reply is complete, has
// no key twice, and has sort keys that equal the loaded field "copy".
func documentsOf(v client.Value) (map[string]map[string]string, bool) {
	if len(v.Elems)%3 != 1 {
		return nil, false
	}
	documents := map[string]map[string]string{}
	for hit := range slices.Chunk(v.Elems[1:], 3) {
		key, fields := string(hit[0].Text), map[string]string{}
		for i := 1; i < len(hit[2].Elems); i += 2 {
			fields[string(hit[2].Elems[i-1].Text)] = string(hit[2].Elems[i].Text)
		}
		indexed := strings.TrimLeft(string(hit[1].Text), "#$")
		if documents[key] != nil || indexed == "" || indexed != fields["copy"] {
			return nil, false
		}
		documents[key] = fields
	}
	return documents, isNumber(v.Elems[0], len(documents))
}

func listAccounts(index string) request { return checked(AccountsHold, AccountsQuery(index)...) }

// AccountsQuery returns a search for all accounts in an index of the workload Search.
func AccountsQuery(index string) []string { return sortedSearch(index, "@kind:{account}", "balance") }

// AccountsHold reports whether a reply to AccountsQuery has each account once, and only whole transfers.
func AccountsHold(v client.Value) bool {
	accounts, ok := documentsOf(v)
	ids, sums := map[string]bool{}, [2]int{}
	for _, account := range accounts {
		ids[account["id"]] = true
		for i, field := range []string{"balance", "reserve"} {
			amount, err := strconv.Atoi(account[field])
			sums[i] += amount
			ok = ok && err == nil
		}
	}
	return ok && len(accounts) == searchAccounts && len(ids) == searchAccounts && sums == [2]int{}
}

// searchCreditors finds the accounts whose balance is not negative, of which there is always one.
func searchCreditors(index string) request {
	return checked(func(v client.Value) bool {
		accounts, ok := documentsOf(v)
		for _, account := range accounts {
			ok = ok && !strings.HasPrefix(account["copy"], "-")
		}
		return ok && len(accounts) > 0
	}, sortedSearch(index, "@balance:[0 +inf]", "balance")...)
}

// sumAccounts is like listAccounts, but lets the server count and add.
func sumAccounts(index string) request {
	const stages = "TIMEOUT 0 LOAD 3 id copy reserve FILTER @balance==@copy GROUPBY 0 REDUCE COUNT 0 AS accounts " +
		"REDUCE COUNT_DISTINCT 1 @id AS ids REDUCE SUM 1 @balance AS balance REDUCE SUM 1 @reserve AS reserve"
	want := fmt.Sprintf("[1 [accounts %d ids %[1]d balance 0 reserve 0]]", searchAccounts)
	return checked(func(v client.Value) bool { return formatReply(v) == want },
		append([]string{"FT.AGGREGATE", index, "@kind:{account}"}, strings.Fields(stages)...)...)
}

// indexedGroup returns the keys of a group of registers, and the value of their field "kind".
func (s *session) indexedGroup(group int) (keys []string, kind string) {
	for i := range max(1, group%2*groupSize) {
		keys = append(keys, s.key(s.searchIndex()+"register", fmt.Sprintf("%d.%d", group, i)))
	}
	return keys, fmt.Sprint("group", group)
}

func (s *session) writeIndexedGroup(group int) request {
	keys, kind := s.indexedGroup(group)
	version, parts := s.unique(), []request(nil)
	for _, key := range keys {
		write := plain(client.Int, "HSET", key, "kind", kind, "version", version, "copy", version)
		write.steps = []step{{kind: stepSet, key: key, value: version}}
		parts = append(parts, write)
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return s.atomically(parts...)
}

func (s *session) searchGroup(group int) request {
	keys, kind := s.indexedGroup(group)
	return searchRegisters(s.searchIndex(), kind, keys)
}

// searchRegisters reads the registers of one kind. A register that the search does not find has its initial value.
func searchRegisters(index, kind string, keys []string) request {
	r := request{commands: [][]string{sortedSearch(index, "@kind:{"+kind+"}", "version")}}
	for _, key := range keys {
		r.steps = append(r.steps, step{kind: stepGet, key: key})
	}
	r.decode = func(v client.Value, steps []step) bool {
		registers, ok := documentsOf(v)
		for i, key := range keys {
			steps[i].value, steps[i].observed = registers[key]["copy"], true
			delete(registers, key)
		}
		return ok && len(registers) == 0
	}
	return r
}
