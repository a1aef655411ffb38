package nodeauth

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// FileName is the name of the secret file that Troupe creates by default.
const FileName = "cluster.secret"

// Limits on the length of a secret, in bytes.
const (
	minSecretLength = 16
	maxSecretLength = 4096
)

// Purpose names what a derived key is used for.
type Purpose string

// The purposes of derived keys.
const (
	GossipEncryption Purpose = "gossip encryption"
	Gossip           Purpose = "gossip connection"
	Control          Purpose = "control connection"
	Peer             Purpose = "peer connection"   // includes replication links, which use the same port
	FileCheck        Purpose = "secret file check" // compares secret files on the peer port, and grants no access
	ConsoleTokens    Purpose = "console tokens"
)

// Secret is a cluster secret, or two of them during a rotation. A node signs and encrypts with the first, and accepts
// both. Copies of a Secret share their values, so Adopt affects all of them. A Secret is safe for concurrent use.
//
// The zero value is a random secret that is private to this process, so a node without a configured secret accepts only
// nodes in the same process.
type Secret struct {
	shared *sharedValues
	file   string // absolute path, or "" if the value was given directly
	// reread reads the secret as the next start would. It is nil unless the secret came from a regular file.
	reread func() (Secret, error)
}

var processSecret = sync.OnceValue(Generate)

// Generate returns the text of a new secret with at least 256 random bits.
func Generate() string { return rand.Text() + rand.Text() }

// Parse returns the secret with the given text, which has one line, or two during a rotation. Empty lines and the white
// space around a line are ignored.
func Parse(text string) (Secret, error) {
	var values []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && !slices.Contains(values, line) {
			values = append(values, line)
		}
	}
	badLength := func(v string) bool { return len(v) < minSecretLength || len(v) > maxSecretLength }
	if len(values) == 0 || slices.ContainsFunc(values, badLength) {
		return Secret{}, fmt.Errorf("the cluster secret must be %d to %d characters long; generate one with `openssl "+
			"rand -base64 32`", minSecretLength, maxSecretLength)
	}
	if len(values) > maxSecrets {
		return Secret{}, errors.New("the cluster secret must be one line, or two lines during a rotation")
	}
	return Secret{shared: &sharedValues{values: values}}, nil
}

// Key derives the 32-byte key that this node signs or encrypts with for a purpose.
func (s Secret) Key(purpose Purpose) []byte { return s.Keys(purpose)[0] }

// Keys derives all keys that this node accepts for a purpose. The first is the result of Key.
func (s Secret) Keys(purpose Purpose) [][]byte { return deriveKeys(s.values(), purpose) }

func deriveKeys(values []string, purpose Purpose) (keys [][]byte) {
	for _, value := range values {
		key, err := hkdf.Key(sha256.New, []byte(value), nil, "troupe "+string(purpose), sha256.Size)
		if err != nil {
			panic(err) // HKDF fails only for key lengths far larger than sha256.Size.
		}
		keys = append(keys, key)
	}
	return keys
}

// String describes where the secret came from. It never includes the secret, so a Secret is safe to log.
func (s Secret) String() string {
	if s.file == "" {
		return "--cluster-secret"
	}
	return s.file
}

// ErrMismatch reports that the other side of a connection does not have the same secret.
var ErrMismatch = errors.New("the cluster secrets differ")

// Mismatch returns ErrMismatch wrapped with instructions for resolving it.
func (s Secret) Mismatch() error {
	if s.file == "" {
		return fmt.Errorf("%w: to form one cluster, start all nodes with the same --cluster-secret, or copy a "+
			"member's secret file (by default ~/.troupe/%s) and pass it with --cluster-secret-file", ErrMismatch,
			FileName)
	}
	return fmt.Errorf("%w: this node uses %s; to form one cluster, copy that file from a member to the joining node. "+
		"If the files are already equal, check the members for the alert \"credentials\"", ErrMismatch, s.file)
}

// ReadFile reads a secret from a file. It refuses a file that other users can access. As an exception, a root-owned
// file may be group-readable if the node is unprivileged, because that is how Kubernetes mounts secrets.
func ReadFile(path string) (Secret, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return Secret{}, err
	}
	f, err := os.Open(path)
	if err != nil {
		return Secret{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Secret{}, err
	}
	forbidden := fs.FileMode(0o077)
	if ownerOf(info) == 0 && os.Geteuid() != 0 {
		forbidden = 0o037
	}
	if hasUnixPermissions && info.Mode()&forbidden != 0 {
		return Secret{}, fmt.Errorf("other users can access the cluster secret (mode %04o): run `chmod 600 %s`",
			info.Mode().Perm(), path)
	}
	text, err := io.ReadAll(io.LimitReader(f, (maxSecrets+1)*maxSecretLength))
	if err != nil {
		return Secret{}, err
	}
	s, err := Parse(string(text))
	if err != nil {
		return Secret{}, fmt.Errorf("%s: %w", path, err)
	}
	s.file = path
	if info.Mode().IsRegular() {
		s.reread = func() (Secret, error) { return ReadFile(path) }
	}
	return s, nil
}

// Default returns the secret for a node that has none configured. home is the user's home directory and dataDir is the
// node's data directory; either may be "". Default uses the first of these files that is available:
//
//  1. An existing secret file in dataDir.
//  2. .troupe/cluster.secret in home, if the user owns home. The file is created if necessary.
//  3. A new secret file in dataDir, as in a container or a service without a home directory.
func Default(home, dataDir string) (Secret, error) {
	inDataDir := filepath.Join(dataDir, FileName)
	existsInDataDir := func() bool {
		_, err := os.Stat(inDataDir)
		return dataDir != "" && err == nil
	}
	if existsInDataDir() {
		return readOwnFile(inDataDir)
	}
	inHome := filepath.Join(home, ".troupe", FileName)
	var err error
	if info, statErr := os.Stat(home); statErr != nil || ownerOf(info) != os.Geteuid() {
		err = errors.New("this user has no home directory")
	} else if err = create(inHome); err == nil {
		s, err := readOwnFile(inHome)
		s.reread = func() (Secret, error) {
			if existsInDataDir() {
				return readOwnFile(inDataDir)
			}
			return readOwnFile(inHome)
		}
		return s, err
	}
	if dataDir != "" {
		if err = create(inDataDir); err == nil {
			return readOwnFile(inDataDir)
		}
	}
	return Secret{}, fmt.Errorf("cannot create a cluster secret (%w): specify --cluster-secret-file, a writable "+
		"--dir to store it in, or --isolated", err)
}

// readOwnFile reads a secret file, provided that the current user or root owns it. It is used for paths that the
// operator did not specify, where another user could have planted the file.
func readOwnFile(path string) (Secret, error) {
	if info, err := os.Stat(path); err == nil && ownerOf(info) != os.Geteuid() && ownerOf(info) != 0 {
		return Secret{}, fmt.Errorf("the cluster secret %s belongs to another user: change its owner, or specify it "+
			"with --cluster-secret-file", path)
	}
	s, err := ReadFile(path)
	if s.reread != nil {
		s.reread = func() (Secret, error) { return readOwnFile(path) }
	}
	return s, err
}

// create writes a new secret to path unless the file exists. The file is created atomically and is never replaced, so
// nodes that start at the same time all read the same secret.
func create(path string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "."+FileName+"-") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(Generate() + "\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync() // Not every file system can sync a directory.
		d.Close()
	}
	return nil
}
