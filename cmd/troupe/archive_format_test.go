package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
)

// archiveV1 is an archive in format version 1. Every later release must read it, so never change or regenerate it. For
// a new version, add another archive.
//
// Three nodes with three shards wrote it. They had a key pattern, a function, eight accounts and the keys base:* before
// backups began, so those are in the base backups. They then created the same values as log:*, wrote and deleted a
// value too large for a manifest, split a shard, changed all values, and ran transfers between the accounts.
const archiveV1 = "testdata/archive-v1"

// archiveV1Values lists commands and their replies at the newest point, for both prefixes of keys.
var archiveV1Values = [][2]string{
	{"GET %s:string", `"text-more"`},
	{"GET %s:number", `"42"`},
	{"EXPIRETIME %s:expiring", ":7000000000"},
	{"LRANGE %s:list 0 -1", `["a" "B" "c"]`},
	{"HMGET %s:hash f g", `["3" "2"]`},
	{"HEXPIRETIME %s:hash FIELDS 2 f g", "[:-1 :7000000000]"},
	{"SORT %s:intset", `["1" "3"]`},
	{"SORT %s:set ALPHA", `["a" "b" "c"]`},
	{"ZRANGE %s:zset 0 -1 WITHSCORES", `["b" "2.5" "a" "6"]`},
	{"XRANGE %s:stream - +", `[["1-1" ["f" "v"]] ["2-1" ["f" "w"]]]`},
	{"XPENDING %s:stream g", `[:1 "1-1" "1-1" [["c" "1"]]]`},
	{"PFCOUNT %s:hll", ":4"},
	{"ARMGET %s:array 5 6 1000", `["y" nil "x"]`},
	{"VSIM %s:vectors VALUES 2 0 1", `["b" "a"]`},
	{"HLEN %s:bighash", ":599"},
	{"HMGET %s:bighash f7 f599", `[nil "599"]`},
	{"ZCARD %s:bigzset", ":199"},
	{"ZRANGE %s:bigzset 0 0 WITHSCORES", `["m1" "1"]`},
	{"SCARD %s:bigset", ":199"},
	{"SMISMEMBER %s:bigset m7 m199", "[:0 :1]"},
	{"LLEN %s:biglist", ":599"},
	{"LINDEX %s:biglist 0", fmt.Sprintf(`"%040d"`, 1)},
}

func TestRestoreArchiveV1(t *testing.T) {
	expectText(t, "All restore points are intact", "backup", "verify", archiveV1)
	store, err := server.OpenStore(cli.AbsPath(archiveV1))
	if err != nil {
		t.Fatal(err)
	}
	history, err := restore.Open(t.Context(), store)
	if err != nil {
		t.Fatal(err)
	}
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	_, port, _ := strings.Cut(node.Addr().String(), ":")
	load := func(at time.Time) {
		expectText(t, "Restored", "restore", archiveV1, "--port", port, "--replace", "--yes", "--at",
			restore.FormatTime(at))
	}

	load(history.Newest().Time)
	for _, v := range archiveV1Values {
		c.Expect(fmt.Sprintf(v[0], "base"), v[1])
		c.Expect(fmt.Sprintf(v[0], "log"), v[1])
	}
	c.Expect("MGET old-name new-name deleted noise cart:1:items", `[nil "x" nil nil "3"]`)
	c.Expect("MGET account0 account1 account2 account3 account4 account5 account6 account7",
		`["154" "133" "100" "88" "97" "55" "85" "88"]`)
	c.Expect("FCALL answer 0", ":42")
	c.Expect("DBSIZE", ":42")
	c.Expect("SELECT 3", "+OK")
	c.Expect("GET other-db", `"x"`)
	c.Expect("SELECT 0", "+OK")

	for at := history.Newest().Time; !at.Before(history.Oldest().Time); {
		m, err := history.Find(t.Context(), at)
		if err != nil {
			t.Fatal(err)
		}
		load(m.Time)
		c.SendArgs("EVAL", "local n = 0 for i = 0, 7 do n = n + redis.call('GET', 'account' .. i) end return n", "0")
		if total := c.Read(); total != ":800" {
			t.Errorf("at point %d, the accounts have a total of %s", m.Number, total)
		}
		at = m.Time.Add(-time.Millisecond)
	}
}
