package router

import (
	"strings"
	"testing"
)

// factNames names the Boolean facts about a call.
func factNames(f *callFacts) map[string]*bool {
	return map[string]*bool{
		"canChain": &f.canChain, "awaitsRecoveryPoint": &f.awaitsRecoveryPoint, "triedInline": &f.triedInline,
		"triedDelegation": &f.triedDelegation, "described": &f.described, "needsActor": &f.needsActor,
		"isDBSize": &f.isDBSize, "mustWait": &f.mustWait, "delegable": &f.delegable, "remote": &f.remote,
		"blocks": &f.blocks,
	}
}

func TestChoosePath(t *testing.T) {
	for _, c := range []struct {
		position position
		facts    string // those that are true
		want     callPath
	}{
		{positionFirst, "", pathInline},
		{positionFirst, "needsActor awaitsRecoveryPoint", pathInline},
		{positionFirst, "triedInline", pathUndecided},
		{positionFirst, "triedInline described", pathLoop},
		{positionFirst, "triedInline described needsActor", pathActor},
		{positionFirst, "triedInline described blocks", pathActor},
		{positionFirst, "triedInline described blocks delegable remote", pathDelegated},
		{positionFirst, "triedInline described delegable remote triedDelegation", pathHeld},
		{positionFirst, "triedInline described awaitsRecoveryPoint", pathHeld},
		{positionFirst, "triedInline described isDBSize", pathDBSize},

		{positionPipelined, "", pathUndecided},
		{positionPipelined, "canChain", pathChained},
		{positionPipelined, "canChain awaitsRecoveryPoint", pathUndecided},
		{positionPipelined, "canChain awaitsRecoveryPoint described", pathHeld},
		{positionPipelined, "described", pathInline},
		{positionPipelined, "described triedInline", pathLoop},
		{positionPipelined, "described triedInline blocks", pathLoop},
		{positionPipelined, "described remote", pathLoop},
		{positionPipelined, "described needsActor", pathActor},
		{positionPipelined, "described mustWait", pathHeld},
		{positionPipelined, "described mustWait isDBSize", pathDBSize},
		{positionPipelined, "described delegable remote", pathDelegated},
		{positionPipelined, "described delegable remote mustWait", pathHeld},
		{positionPipelined, "described delegable remote triedDelegation", pathHeld},

		{positionHeld, "", pathUndecided},
		{positionHeld, "canChain", pathChained},
		{positionHeld, "canChain awaitsRecoveryPoint", pathHeld},
		{positionHeld, "described mustWait blocks", pathHeld},
		{positionHeld, "described delegable remote blocks", pathDelegated},
		{positionHeld, "described triedDelegation remote blocks", pathActor},
		{positionHeld, "described triedDelegation remote", pathInline},
		{positionHeld, "described triedDelegation remote triedInline", pathLoop},
	} {
		f := callFacts{position: c.position}
		for name := range strings.FieldsSeq(c.facts) {
			*factNames(&f)[name] = true
		}
		if got := choosePath(&f); got != c.want {
			t.Errorf("position %d with %q: got path %d, want %d", c.position, c.facts, got, c.want)
		}
	}
}

// Whatever the facts, choosePath repeats no step, so Router.routeCall ends, and it starts no call that has to wait.
func TestChoosePathForAllFacts(t *testing.T) {
	var f callFacts
	var facts []*bool
	for _, fact := range factNames(&f) {
		facts = append(facts, fact)
	}
	for f.position = range positionHeld + 1 {
		for bits := range 1 << len(facts) {
			for i, fact := range facts {
				*fact = bits>>i&1 == 1
			}
			p := choosePath(&f)
			if p == pathUndecided && f.described || p == pathInline && f.triedInline ||
				p == pathDelegated && f.triedDelegation {
				t.Fatalf("%+v: path %d is repeated", f, p)
			}
			starts := p == pathDelegated || p == pathLoop || p == pathInline && f.position != positionFirst
			if starts && (!f.described || f.mustWait || f.awaitsRecoveryPoint) {
				t.Fatalf("%+v: path %d overtakes an earlier command", f, p)
			}
		}
	}
}
