package schema

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

// Alter returns a copy of x, with the same ID, that also has the fields that FT.ALTER adds. args follows the name of
// the index in that command. The error is a reply.Error.
func (x *Index) Alter(args [][]byte) (*Index, error) {
	in := option.Scanner{Args: args}
	in.Accept("SKIPINITIALSCAN") // See Index.HasSkipInitialScan.
	hasSchema, hasAdd := in.Accept("SCHEMA"), in.Accept("ADD")
	switch {
	case !hasSchema:
		return nil, reply.Error("ALTER must be followed by SCHEMA")
	case !hasAdd:
		return nil, reply.Error("Unknown action passed to ALTER SCHEMA")
	case in.Len() == 0:
		return nil, reply.Error("No fields provided")
	case argbuf.Size(args) > MaxBytes:
		return nil, errTooLarge
	}
	altered, err := ParseParts(append(x.parts(), args[in.Pos:]))
	if err != nil {
		return nil, err
	}
	if altered.isWide() && !x.isWide() { // A downstream server would reject the command.
		return nil, errNotWide
	}
	altered.ID = x.ID
	return altered, nil
}

// narrowTextFields is the number of Text fields for which RediSearch has room unless an index is wide.
const narrowTextFields = 32

const errNotWide reply.Error = "Cannot add more fields. Declare index with wide fields to allow adding unlimited fields"

func (x *Index) isWide() bool {
	indexed := 0
	for i := range x.Fields {
		if x.Fields[i].Type == Text && !x.Fields[i].NoIndex {
			indexed++
		}
	}
	return x.HasMaxTextFields || x.NoFields || indexed > narrowTextFields
}

// Extends reports whether x equals base, apart from its ID and any further fields.
func (x *Index) Extends(base *Index) bool {
	return strings.HasPrefix(x.Encode()[idBytes:], base.Encode()[idBytes:])
}

// CreateArgs returns the arguments of the commands that define the same index, without their names. Calls of FT.ALTER
// are needed only for fields that FT.CREATE cannot express, such as one named "weight" after a TEXT field.
func (x *Index) CreateArgs() (create [][]byte, alters [][][]byte) {
	end := x.endOfRun(0)
	return slices.Concat(x.parts()[:end]...), x.AlterArgs(end)
}

// AlterArgs returns the arguments of the calls of FT.ALTER that add the fields from the given position on.
func (x *Index) AlterArgs(first int) (alters [][][]byte) {
	for first < len(x.Fields) {
		var a arguments
		a.add(x.Name, "SCHEMA", "ADD")
		for end := x.endOfRun(first); first < end; first++ {
			a.addField(&x.Fields[first])
		}
		alters = append(alters, a)
	}
	return alters
}

// endOfRun returns the position of the next field after first that would be read as an option of its predecessor, or
// the number of fields.
func (x *Index) endOfRun(first int) int {
	for i := first + 1; i < len(x.Fields); i++ {
		var a arguments
		a.addField(&x.Fields[i-1])
		a.add(x.Fields[i].Path)
		p := parser{Scanner: option.Scanner{Args: a}, index: &Index{OnJSON: x.OnJSON, byName: map[string]int{}}}
		_ = p.field() // Only what it consumes matters.
		if p.Len() == 0 {
			return i
		}
	}
	return len(x.Fields)
}

// duplicatePrefix begins the error for a field whose name is in use.
const duplicatePrefix = "Duplicate field in schema - "

// IsDuplicate reports whether an error means that the name of a field is in use.
func IsDuplicate(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), duplicatePrefix)
}
