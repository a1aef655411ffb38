package workload

// Each multi-key workload has two forms. In one, the keys are spread across all slots. In the other, the keys of a
// request share a hash tag, so they are all on the same server. Redis Cluster accepts only the second form.

// keyNames generates the keys of a request. The argument i distinguishes the keys within one request.
type keyNames struct {
	key, account, set func(i int) string
	counter           string
}

// untagged draws each key independently.
var untagged = keyNames{
	key:     func(int) string { return "key:" + KeyPlaceholder },
	account: func(int) string { return "account:" + KeyPlaceholder },
	set:     func(int) string { return "set:" + CollectionPlaceholder },
	counter: "counter:" + KeyPlaceholder,
}

// tagged draws one hash tag for all keys of a request.
var tagged = keyNames{
	key:     func(i int) string { return "{" + TagPlaceholder + "}k" + digit(i) },
	account: func(i int) string { return "{" + TagPlaceholder + "}a" + digit(i) },
	set:     func(i int) string { return "{" + TagPlaceholder + "}s" + digit(i) },
	counter: "{" + TagPlaceholder + "}c",
}

func digit(i int) string { return string(rune('0' + i)) }

// multiKeyWorkloads returns the multi-key workloads with untagged keys.
func multiKeyWorkloads(value string, keys *Prefill) []Workload {
	all := multiKeyWorkloadsWith(untagged, value)
	for i := range all {
		switch all[i].Name {
		case "MGET":
			all[i].Prefill = keys
		case "SUNION":
			all[i].Draws = CollectionSpace
			all[i].Prefill = &Prefill{Request: [][]string{saddMembers(untagged.set(0))}, Over: CollectionSpace}
		}
	}
	return all
}

// taggedWorkloads returns the multi-key workloads with one hash tag per request.
func taggedWorkloads(value string) []Workload {
	all := multiKeyWorkloadsWith(tagged, value)
	for i := range all {
		all[i].Tagged = true
		all[i].Key = tagged.key(0)
		switch all[i].Name {
		case "MGET":
			all[i].Prefill = &Prefill{
				Request: singleCommand(mset(tagged, value)...), Over: TagSpace, Key: tagged.key(0),
			}
		case "SUNION":
			all[i].Key = tagged.set(0)
			all[i].Prefill = &Prefill{
				Request: [][]string{saddMembers(tagged.set(0)), saddMembers(tagged.set(1))}, Over: TagSpace,
				Key: tagged.set(0),
			}
		case "EVAL":
			all[i].Key = tagged.account(0)
		}
	}
	return append(all, taggedQueueWorkload(value))
}

func multiKeyWorkloadsWith(n keyNames, value string) []Workload {
	mget := []string{"MGET"}
	for i := range KeysPerMulti {
		mget = append(mget, n.key(i))
	}
	return []Workload{
		{Name: "MSET", Description: "write 10 keys", Request: singleCommand(mset(n, value)...)},
		{Name: "MGET", Description: "read 10 keys", Request: singleCommand(mget...), MustHit: true},
		{Name: "SUNION", Description: "compute the union of 2 sets",
			Request: singleCommand("SUNION", n.set(0), n.set(1))},
		{Name: "EXEC", Description: "a transaction of 4 commands on 4 keys", Request: [][]string{
			{"MULTI"},
			{"SET", n.key(0), value},
			{"INCR", n.counter},
			{"GET", n.key(1)},
			{"SET", n.key(2), value},
			{"EXEC"},
		}},
		{Name: "EVAL", Description: "a script that changes 2 keys", Request: singleCommand(
			"EVAL", transferScript, "2", n.account(0), n.account(1))},
	}
}

func mset(n keyNames, value string) []string {
	args := []string{"MSET"}
	for i := range KeysPerMulti {
		args = append(args, n.key(i), value)
	}
	return args
}

// saddMembers returns the command that fills one set for SUNION.
func saddMembers(set string) []string {
	args := []string{"SADD", set}
	for range membersPerSet {
		args = append(args, "member:"+MemberPlaceholder)
	}
	return args
}
