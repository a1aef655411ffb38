package keyspace

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"testing"
)

// declaredOps returns the names of the operations by code. It reads them from the source, so that a new one cannot be
// overlooked.
func declaredOps(t *testing.T) map[byte]string {
	file, err := parser.ParseFile(token.NewFileSet(), "operations.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	names := map[byte]string{}
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok && strings.HasPrefix(spec.Names[0].Name, "op") {
			code, _ := strconv.Atoi(spec.Values[0].(*ast.BasicLit).Value)
			names[byte(code)] = spec.Names[0].Name
		}
	}
	return names
}

// TestParseKnowsEveryOperation verifies that Op.Parse finds the end of each operation, and accepts no prefix of it. An
// archive with an operation that it lacks could not be restored.
func TestParseKnowsEveryOperation(t *testing.T) {
	const key, text = "\x00\x02k", "\x03ab"
	attributes := func(kind Kind, form byte) string { return key + string([]byte{tag(kind, form), 0, 0}) }
	samples := map[byte][]string{
		opDatabases: {string(identityMapping[:])},
		opDelete:    {key},
		opPut: {
			attributes(String, Raw) + text, attributes(Set, formPacked) + text, attributes(9, formBytes) + text,
			attributes(List, formElements) + "\x05\x02" + text + text,
			attributes(Hash, formElements) + "\x01" + text + text,
			attributes(Hash, formFields) + "\x01" + text + text + "\x09",
		},
		opOpen:  {attributes(Hash, formElements) + "\x01", attributes(List, formElements) + "\x00\x05"},
		opPatch: {attributes(Set, formPacked) + string(appendPatch(nil, []byte("abcdef"), []byte("abXdefg")))},
		opBytes: {"\x07" + text}, opInsert: {"\x07" + text}, opReplace: {"\x07" + text}, opRemove: {"\x07\x01"},
		opElement: {text + text}, opField: {text + text + "\x09"}, opDrop: {text}, opItem: {text},
		opCount: {"\x07"}, opReserve: {"\x07"}, opRename: {key + key}, opExpire: {key + "\x09"},
		opTxns: {text}, opKeyPatterns: {text}, opBacklog: {text}, opStaged: {"\x01\x02"},
		opStandbyPosition: {text}, opDefinitions: {text}, opResize: {"\x07"}, opSplice: {text + "\x07\x01" + text},
	}
	var op Op
	for code, name := range declaredOps(t) {
		if len(samples[code]) == 0 {
			t.Errorf("%s has no sample; add it here and to Op.Parse", name)
		}
		for _, arguments := range samples[code] {
			encoded := append([]byte{code}, arguments...)
			if n := op.Parse(append(encoded, opDelete)); n != len(encoded) {
				t.Errorf("%s: length of %q = %d", name, encoded, n)
			}
			for n := range encoded {
				if op.Parse(encoded[:n]) != 0 {
					t.Errorf("%s: accepts %q", name, encoded[:n])
				}
			}
		}
	}
}
