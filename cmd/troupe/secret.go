package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unsafe"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/nodeauth"
)

// loadSecret returns the cluster secret: the one that was given, the one in --tls-dir, or the user's default.
func (m *memberFlags) loadSecret(flags *pflag.FlagSet) (secret nodeauth.Secret, err error) {
	value, file := flags.Lookup("cluster-secret"), flags.Lookup("cluster-secret-file")
	flag := value
	switch {
	case value.Changed && file.Changed && inFile(value) == inFile(file):
		return secret, errors.New("--cluster-secret and --cluster-secret-file cannot be combined")
	case value.Changed && (!file.Changed || inFile(file)):
		secret, err = nodeauth.Parse(m.secret)
	case file.Changed:
		flag = file
		secret, err = nodeauth.ReadFile(m.secretFile)
	case m.tlsDir != "":
		flag = flags.Lookup("tls-dir")
		secret, err = nodeauth.ReadFile(filepath.Join(m.tlsDir, nodeauth.FileName))
	default:
		home, _ := os.UserHomeDir() // Default handles a missing home directory.
		return nodeauth.Default(home, m.Dir)
	}
	if err != nil {
		return secret, fmt.Errorf("--%s: %w", flag.Name, err)
	}
	return secret, nil
}

// isSecretFlag reports whether other users of the machine must not see the value of a flag.
func isSecretFlag(name string) bool {
	name = cmp.Or(directiveAliases[name], name)
	return slices.Contains(secretFlags, name) ||
		slices.Contains([]string{"cluster-secret", "pass", "tls-key-file-pass", "tls-client-key-file-pass"}, name)
}

var (
	// urlCredentials matches the user name and password of a URL.
	urlCredentials = regexp.MustCompile(`(?s)://(.*)@`)
	// userRules matches the ACL rules after the user name in the value of a node's --user.
	userRules = regexp.MustCompile(`(?s)^\s*\S+\s(.*)`)
)

// secretSpan returns the range of bytes in arg that is secret, which is empty if there is none. previous is the
// argument before it, which may be the flag that arg is the value of.
func secretSpan(previous, arg string) (start, end int) {
	flag, isValue := strings.CutPrefix(previous, "--")
	if !isValue || !isSecretFlag(flag) && flag != "user" {
		flag = ""
		if name, _, ok := strings.Cut(arg, "="); ok && strings.HasPrefix(name, "--") {
			flag, start = name[len("--"):], len(name)+len("=")
		}
	}
	pattern := urlCredentials
	switch {
	case isSecretFlag(flag):
		return start, len(arg)
	case flag == "user":
		pattern = userRules
	}
	if match := pattern.FindStringSubmatchIndex(arg[start:]); match != nil {
		return start + match[2], start + match[3]
	}
	return 0, 0
}

// hideSecretArgs overwrites the secrets on the command line, which ps shows to every user. The strings in os.Args
// point into the memory that the kernel shows, so they are first replaced by copies. A secret is still visible for
// the few milliseconds before this runs, and so is its length; a file or an environment variable avoids both.
func hideSecretArgs() {
	for i := 1; i < len(os.Args); i++ {
		visible := os.Args[i]
		start, end := secretSpan(os.Args[i-1], visible)
		os.Args[i] = strings.Clone(visible)
		copy(unsafe.Slice(unsafe.StringData(visible), len(visible))[start:end], strings.Repeat("*", end-start))
	}
}
