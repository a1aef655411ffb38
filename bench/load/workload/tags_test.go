package workload

import (
	"bytes"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/slot"
)

// taggedKeys returns all command arguments that start with a hash tag.
func taggedKeys(commands [][]string) (all []string) {
	for _, args := range commands {
		for _, w := range args {
			if strings.HasPrefix(w, "{") {
				all = append(all, w)
			}
		}
	}
	return all
}

// In a tagged pipeline, the keys of one request are distinct and share a slot, while different requests use different
// slots.
func TestTaggedRequestsUseOneSlot(t *testing.T) {
	for name, wantKeys := range map[string]int{"MSET": 10, "MGET": 10, "SUNION": 2, "EXEC": 4, "EVAL": 2} {
		w, err := ByName(name, shape)
		if err != nil {
			t.Fatal(err)
		}
		w = w.WithTags(shape)
		tpl := Compile(w.Request, 20)
		buf := bytes.Clone(tpl.Bytes)
		tpl.Patch(buf, shape.Sources(0, 1))
		commands := parseCommands(t, buf)
		slots := map[uint16]bool{}
		for i := range tpl.Requests {
			request := taggedKeys(commands[i*len(w.Request) : (i+1)*len(w.Request)])
			requestSlots := map[uint16]bool{}
			distinct := map[string]bool{}
			for _, k := range request {
				requestSlots[slot.Of([]byte(k))] = true
				distinct[k] = true
				slots[slot.Of([]byte(k))] = true
			}
			if len(requestSlots) != 1 || len(distinct) != wantKeys || len(request) != wantKeys {
				t.Fatalf("%s: keys %q in %d slots", name, request, len(requestSlots))
			}
		}
		if len(slots) < 5 {
			t.Errorf("%s: 20 requests in %d slots", name, len(slots))
		}
	}
}

// A tagged MGET reads only keys that the prefill wrote.
func TestTaggedReadsHitPrefilledKeys(t *testing.T) {
	w, err := ByName("MGET", shape)
	if err != nil {
		t.Fatal(err)
	}
	w = w.WithTags(shape)
	fill := Compile(w.Prefill.Request, int(shape.SpaceSize(w.Prefill.Over)))
	sources := shape.Sources(0, 1)
	sources[w.Prefill.Over] = NewSequence(shape.SpaceSize(w.Prefill.Over))
	buf := bytes.Clone(fill.Bytes)
	fill.Patch(buf, sources)
	prefilled := map[string]bool{}
	for _, k := range taggedKeys(parseCommands(t, buf)) {
		prefilled[k] = true
	}
	if len(prefilled) != int(shape.Keys) {
		t.Fatalf("%d keys", len(prefilled))
	}
	tpl := Compile(w.Request, 50)
	buf = bytes.Clone(tpl.Bytes)
	tpl.Patch(buf, shape.Sources(0, 2))
	for _, k := range taggedKeys(parseCommands(t, buf)) {
		if !prefilled[k] {
			t.Fatalf("%s was not written", k)
		}
	}
}

// Slot-aware clients route by a workload's Key, so the request must contain that key, expanded with the same number.
func TestRoutingKeyAppearsInRequest(t *testing.T) {
	for _, name := range Names() {
		w, err := ByName(name, shape)
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range []Workload{w, w.WithTags(shape)} {
			if w.Key == "" {
				continue
			}
			k, ok := NewKey(w.Key)
			if !ok {
				t.Fatalf("%s: %q", name, w.Key)
			}
			sources := shape.Sources(0, 1)
			sources[k.Space] = NewSequence(1)
			tpl := Compile(w.Request, 1)
			buf := bytes.Clone(tpl.Bytes)
			tpl.Patch(buf, sources)
			if key := "\r\n" + string(k.Of(0)) + "\r\n"; !strings.Contains(string(buf), key) {
				t.Errorf("%s: no %q in %q", name, key, buf)
			}
			sources[k.Space] = fixedSource{7, 7, 7}.source()
			tpl.Patch(buf, sources)
			if key := "\r\n" + string(k.Of(7)) + "\r\n"; !strings.Contains(string(buf), key) {
				t.Errorf("%s: no %q in %q", name, key, buf)
			}
		}
	}
	if _, ok := NewKey("key:__rand_other"); ok {
		t.Error("an argument without a placeholder was accepted as a key")
	}
}
