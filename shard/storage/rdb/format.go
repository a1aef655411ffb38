package rdb

import "github.com/troupedb/troupe/shard/storage/rdb/codec"

// Version is the RDB version that this package writes (Redis 7.0), unless a value needs a newer one. Newest is the
// newest version that it writes (Redis 8.8), and newestRead the newest that it reads (Redis 8.10).
//
// Valkey 9 started its own numbering, which is supported up to newestValkey.
const (
	Version      = 10
	Newest       = 14
	newestRead   = 15
	newestValkey = 80
)

// FirstRelease names the oldest server that reads the given version, which must be newer than Version.
func FirstRelease(version int) string {
	return map[int]string{
		11: "Redis 7.2", 12: "Redis 7.4", 13: "Redis 8.6", 14: "Redis 8.8", codec.FirstValkey: "Valkey 9.0",
	}[version]
}

// supportedVersion reports whether files and payloads of the given version can be read. Unsupported features in a
// supported version are detected later, by their type bytes.
func supportedVersion(version int) bool {
	return version >= 1 && version <= newestRead || version >= codec.FirstValkey && version <= newestValkey
}

// Opcodes appear in the position of a key's type byte.
const (
	opRAMAge       = 107 // one number, which only Redis Enterprise uses
	opSlot         = 121 // a slot number, which only Redis Enterprise writes
	opTemplate     = 242 // see codec.Template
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

// typeOldModule is the only value type that no data type reads. The others are declared by the data types; see
// codec.Format.
const typeOldModule = 6
