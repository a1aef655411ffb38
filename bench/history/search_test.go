package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// arrayOf returns a reply with one element for each word. A word with commas is a nested array.
func arrayOf(text string) client.Value {
	v := client.Value{Kind: client.Array}
	for word := range strings.FieldsSeq(text) {
		element := client.Value{Kind: client.Int, Text: []byte(word)}
		if strings.Contains(word, ",") {
			element = arrayOf(strings.ReplaceAll(word, ",", " "))
		}
		v.Elems = append(v.Elems, element)
	}
	return v
}

func TestWrongSearchRepliesAreInvalid(t *testing.T) {
	const first = "k0 #-5 id,0,balance,-5,copy,-5,reserve,2 "
	accounts := "8 " + first + "k1 #5 id,1,balance,5,copy,5,reserve,-2"
	for i := 2; i < searchAccounts; i++ {
		accounts += fmt.Sprintf(" k%d #0 id,%[1]d,balance,0,copy,0,reserve,0", i)
	}
	const sums = "1 accounts,8,ids,8,balance,0,reserve,0"
	list, sum, claim := listAccounts("i"), sumAccounts("i"), claimRequest("i", "k", "n")
	for name, c := range map[string]struct {
		request         request
		valid, from, to string
	}{
		"half a transfer":            {list, accounts, "-5", "-4"},
		"half an unindexed transfer": {list, accounts, "reserve,2", "reserve,1"},
		"a newer value is loaded":    {list, accounts, "#5", "#4"},
		"an account is missing":      {list, accounts, "8 " + first, "7 "},
		"a key appears twice":        {list, accounts, "8 ", "8 " + first},
		"both names of an account":   {list, accounts, "id,7", "id,6"},
		"a wrong count":              {list, accounts, "8 ", "9 "},
		"a wrong sum":                {sum, sums, "balance,0", "balance,1"},
		"a row is counted twice":     {sum, sums, "accounts,8", "accounts,9"},
		"a document does not match":  {searchCreditors("i"), "1 k #5 copy,5", "5", "-5"},
		"two claims":                 {searchClaims("i"), "1 a", "1", "2 b"},
		"a claim is overlooked":      {claim, "1 0 4", "1 0", "0 1"},
		"a script misses its write":  {claim, "0 1 3", "0 1", "0 0"},
		"a foreign register":         {searchRegisters("i", "g", []string{"k"}), "1 k $v copy,v", "k", "j"},
	} {
		accepts := func(text string) bool { return c.request.decode(arrayOf(text), slices.Clone(c.request.steps)) }
		if !accepts(c.valid) {
			t.Errorf("%s: the valid reply was rejected", name)
		}
		if accepts(strings.ReplaceAll(c.valid, c.from, c.to)) {
			t.Errorf("%s: the wrong reply was accepted", name)
		}
	}
}

func TestSearchesMustSeeAcknowledgedWrites(t *testing.T) {
	for text, want := range map[string][]Kind{
		"2 r:0.0 $new copy,new r:0.1 $new copy,new": nil,
		"2 r:0.0 $old copy,old r:0.1 $old copy,old": {StaleRead, StaleRead},
		"1 r:0.0 $new copy,new":                     {StaleRead, Torn},
	} {
		b := builder{History{Workloads: []Workload{Search}}}
		b.done(put("r:0.0", "old"), put("r:0.1", "old"))
		b.done(put("r:0.0", "new"), put("r:0.1", "new"))
		search := searchRegisters("i", "g", []string{"r:0.0", "r:0.1"})
		if !search.decode(arrayOf(text), search.steps) {
			t.Fatalf("%s: the reply is invalid", text)
		}
		b.end(search.steps...)
		var got []Kind
		for _, a := range b.Check(CheckOptions{}) {
			got = append(got, a.Kind)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
