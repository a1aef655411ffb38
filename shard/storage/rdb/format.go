package rdb

// Version is the version of the files that are written, Redis 7.0's. Newest is the newest that can be read, Redis
// 8.8's. Valkey counts on its own since its version 9, which is newestValkey.
const (
	Version      = 10
	Newest       = 14
	firstValkey  = 80
	newestValkey = 80
)

// known tells whether files and payloads of a version can be read. What is new in one has types of its own.
func supportedVersion(version int) bool {
	return version >= 1 && version <= Newest || version >= firstValkey && version <= newestValkey
}

// Opcodes stand where the type of a key's value does otherwise.
const (
	opVendor       = 243 // in Redis the metadata of a key, in Valkey a slot migration
	opSlotInfo     = 244 // slot, keys, keys that expire
	opFunction     = 245 // source of a library
	opOldFunction  = 246 // as Redis 7.0's release candidates wrote it
	opModuleAux    = 247 // module, when, values
	opIdle         = 248 // seconds since the next key was accessed
	opFrequency    = 249 // how often the next key is accessed, a byte
	opAux          = 250 // name, value
	opResize       = 251 // how many keys the database has, and how many of them expire
	opExpiryMillis = 252 // of the next key, 8 bytes
	opExpiry       = 253 // in seconds, 4 bytes
	opDatabase     = 254 // the next keys' database
	opEnd          = 255 // the checksum follows
)

// Types of values.
const (
	typeString         = 0
	typeList           = 1 // elements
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
	typeListNodes      = 18 // each a listpack, or one long element
	typeStream2        = 19
	typeSetListpack    = 20
	typeStream3        = 21
	typeOldHashTTL     = 22 // fields that expire
	typeOldHashPackTTL = 23
	typeHashTTL        = 24
	typeHashPackTTL    = 25
	typeStream4        = 26 // Redis 8.6 adds the state of idempotent producers
	typeStream5        = 27 // Redis 8.8 adds the entries that XNACK has released
	typeArray          = 28
)

// The containers of a node of typeListNodes.
const (
	nodePlain  = 1
	nodePacked = 2
)

// A length's first two bits tell how it is written.
const (
	length6    = 0 << 6
	length14   = 1 << 6
	length32   = 0x80
	length64   = 0x81
	lengthMask = 3 << 6
	special    = 3 << 6 // no length: the other bits tell how the text is written
)

// How a text is written that has no length.
const (
	textInt8 = iota
	textInt16
	textInt32
	textLZF // compressed length, length, data
)
