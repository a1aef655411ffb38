package codec

// Target identifies the servers that must be able to read what an Encoder writes.
type Target uint8

const (
	// Redis stands for any release from 7.0 on. The output has the oldest version that can hold its values, so a server
	// that is too old refuses it. Valkey reads it up to version LastShared.
	Redis Target = iota
	// Valkey8 reads only the formats that it shares with Redis.
	Valkey8
	// Valkey90 adds its own format for hash fields that expire.
	Valkey90
	// Valkey91 and later have the newer layout of listpacks; see listpack.Portable.
	Valkey91
)

// ValkeyTarget returns the Target for a release of Valkey.
func ValkeyTarget(major, minor int) Target {
	switch {
	case major < 9:
		return Valkey8
	case major == 9 && minor == 0:
		return Valkey90
	}
	return Valkey91
}

// Version returns the newest RDB version that all of the target's servers can load.
func (t Target) Version() int {
	return [...]int{Redis: 10, Valkey8: LastShared, Valkey90: FirstValkey, Valkey91: FirstValkey}[t]
}

func (t Target) String() string {
	return [...]string{Redis: "Redis", Valkey8: "Valkey 8", Valkey90: "Valkey 9.0", Valkey91: "Valkey 9.1"}[t]
}
