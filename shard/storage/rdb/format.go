package rdb

// Version is the RDB version that this package writes (Redis 7.0), and Newest is the newest version that it reads
// (Redis 8.8). Valkey 9 started its own numbering, of which firstValkey through newestValkey are supported.
const (
	Version      = 10
	Newest       = 14
	firstValkey  = 80
	newestValkey = 80
)

// supportedVersion reports whether files and payloads of the given version can be read. Unsupported features in a
// supported version are detected later, by their type bytes.
func supportedVersion(version int) bool {
	return version >= 1 && version <= Newest || version >= firstValkey && version <= newestValkey
}

// Opcodes appear in the position of a key's type byte.
const (
	opVendor       = 243 // key metadata in Redis; a slot migration in Valkey
	opSlotInfo     = 244 // slot, number of keys, number of keys with an expiry
	opFunction     = 245 // source code of a function library
	opOldFunction  = 246 // a function library as written by the Redis 7.0 release candidates
	opModuleAux    = 247 // module, when, values
	opIdle         = 248 // idle time of the next key, in seconds
	opFrequency    = 249 // access frequency of the next key, one byte
	opAux          = 250 // name, value
	opResize       = 251 // number of keys in the database, number of keys with an expiry
	opExpiryMillis = 252 // expiry of the next key in milliseconds, 8 bytes
	opExpiry       = 253 // expiry of the next key in seconds, 4 bytes
	opDatabase     = 254 // database of the keys that follow
	opEnd          = 255 // followed by the checksum
)

// Value types.
const (
	typeString         = 0
	typeList           = 1 // a plain sequence of elements
	typeSet            = 2
	typeOldSortedSet   = 3 // scores as text
	typeHash           = 4
	typeSortedSet      = 5 // scores as doubles
	typeOldModule      = 6
	typeModule         = 7
	typeHashZipmap     = 9
	typeListZiplist    = 10
	typeSetIntset      = 11
	typeZSetZiplist    = 12
	typeHashZiplist    = 13
	typeListZiplists   = 14
	typeStream         = 15
	typeHashListpack   = 16
	typeZSetListpack   = 17
	typeListNodes      = 18 // each node is a listpack or one large element
	typeStream2        = 19
	typeSetListpack    = 20
	typeStream3        = 21
	typeOldHashTTL     = 22 // a hash with per-field expiry
	typeOldHashPackTTL = 23
	typeHashTTL        = 24
	typeHashPackTTL    = 25
	typeStream4        = 26 // Redis 8.6 adds the state of idempotent producers
	typeStream5        = 27 // Redis 8.8 adds the entries that XNACK has released
	typeArray          = 28
)

// Container types of a node in typeListNodes.
const (
	nodePlain  = 1
	nodePacked = 2
)

// The first two bits of a length select its encoding.
const (
	length6    = 0 << 6
	length14   = 1 << 6
	length32   = 0x80
	length64   = 0x81
	lengthMask = 3 << 6
	special    = 3 << 6 // not a length; the other bits select a string encoding
)

// String encodings that follow the special marker.
const (
	textInt8 = iota
	textInt16
	textInt32
	textLZF // compressed length, uncompressed length, data
)
