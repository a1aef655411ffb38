package codec

import (
	"math"
	"strings"
)

// TypeModule is the RDB type of a value that belongs to a module. The value consists of the module's ID, any number of
// tagged items, and ModuleEnd.
const TypeModule = 7

// FirstWithModules is the first RDB version that has TypeModule.
const FirstWithModules = 8

// The tags that precede each item of a module's data.
const (
	ModuleEnd = iota
	ModuleSigned
	ModuleUnsigned
	ModuleFloat
	ModuleDouble
	ModuleString
)

// A module ID consists of a name of nine 6-bit characters, followed by the version of the module's encoding.
const (
	moduleLetters     = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	moduleVersionBits = 10
)

// ModuleName extracts the name from a module ID.
func ModuleName(id uint64) string {
	var name [9]byte
	for i := range name {
		name[i] = moduleLetters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// ModuleVersion extracts the version from a module ID.
func ModuleVersion(id uint64) int { return int(id & (1<<moduleVersionBits - 1)) }

// AppendModuleID appends the ID with which the value of a module begins.
func AppendModuleID(dst []byte, name string, version int) []byte {
	var id uint64
	for _, letter := range []byte(name) {
		id = id<<6 | uint64(strings.IndexByte(moduleLetters, letter))
	}
	return AppendLength(dst, id<<moduleVersionBits|uint64(version))
}

// FailModuleVersion ends the read at a value whose module is known, but whose encoding is not.
func (d *Decoder) FailModuleVersion() {
	d.Fail("a value of the type %s in version %d of its encoding, which %w",
		d.typeName, d.ModuleVersion, ErrUnsupported)
}

// FailModule ends the read at a value of a module that Troupe does not know.
func (d *Decoder) FailModule(id uint64) {
	d.Fail("a value of the module %s, which %w", ModuleName(id), ErrUnsupported)
}

// ModuleNumber reads an item that must be an unsigned number.
func (d *Decoder) ModuleNumber() uint64 {
	d.expectTag(ModuleUnsigned)
	return d.Length()
}

// ModuleDouble reads an item that must be a double.
func (d *Decoder) ModuleDouble() float64 {
	d.expectTag(ModuleDouble)
	return math.Float64frombits(d.Uint64())
}

// ModuleText reads an item that must be a string.
func (d *Decoder) ModuleText() []byte {
	d.expectTag(ModuleString)
	return d.Text()
}

func (d *Decoder) expectTag(want uint64) {
	if tag := d.Length(); tag != want {
		d.Fail("an item of a %s has the tag %d instead of %d", d.typeName, tag, want)
	}
}

// AppendModuleNumber appends an item that is an unsigned number.
func AppendModuleNumber(dst []byte, n uint64) []byte {
	return AppendLength(append(dst, ModuleUnsigned), n)
}

// ModuleText appends an item that is a string.
func (e *Encoder) ModuleText(dst, b []byte) []byte { return e.Text(append(dst, ModuleString), b) }
