package codec

// TypeModule is the RDB type of a value that belongs to a module. The value consists of the module's ID, any number of
// tagged items, and ModuleEnd.
const TypeModule = 7

// The tags that precede each item of a module's data.
const (
	ModuleEnd = iota
	ModuleSigned
	ModuleUnsigned
	ModuleFloat
	ModuleDouble
	ModuleString
)

// ModuleName extracts the name from a module ID, which consists of nine 6-bit characters followed by a version.
func ModuleName(id uint64) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	var name [9]byte
	for i := range name {
		name[i] = letters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// ExpectModule reads a module ID and reports whether it is the given one. If it is not, reading fails.
func (d *Decoder) ExpectModule(want uint64) bool {
	if id := d.Length(); id != want {
		d.FailModule(id)
	}
	return d.err == nil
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
