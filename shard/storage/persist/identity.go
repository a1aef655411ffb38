package persist

import (
	"crypto/rand"
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

// identityName is the name of the file that holds a directory's random ID. The ID distinguishes a new, empty directory
// from the directory that originally held the node's data.
const identityName = "identity"

// loadOrCreateID returns the directory's ID, creating one if it has none.
func loadOrCreateID(fs vfs.FS, names []string) (uint64, error) {
	if slices.Contains(names, identityName) {
		b, err := fs.ReadFile(identityName)
		if err != nil || len(b) == 8 {
			return binary.LittleEndian.Uint64(append(b, make([]byte, 8)...)), err
		}
		return 0, corrupt(identityName, 0, "size is not 8 bytes")
	}
	var b [8]byte
	_, _ = rand.Read(b[:]) // never returns an error; it crashes the process instead
	b[0] |= 1              // the ID must not be 0
	err := vfs.WriteAtomic(fs, identityName, identityName+tempSuffix, vfs.Contents(b[:]))
	return binary.LittleEndian.Uint64(b[:]), err
}
