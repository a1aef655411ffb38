package nodecmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/terminal"
)

// loadSecret returns the cluster secret. In order of precedence, it comes from --cluster-secret or
// --cluster-secret-file, from --tls-dir, or from the user's default secret file.
func (m *memberFlags) loadSecret(flags *pflag.FlagSet) (secret nodeauth.Secret, err error) {
	value, file := flags.Lookup("cluster-secret"), flags.Lookup("cluster-secret-file")
	flag := value
	switch {
	case value.Changed && file.Changed && setInConfigFile(value) == setInConfigFile(file):
		return secret, errors.New("--cluster-secret and --cluster-secret-file cannot be combined")
	case value.Changed && (!file.Changed || setInConfigFile(file)):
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

// isSecretFlag reports whether a flag's value must be hidden from other users of the machine.
func isSecretFlag(name string) bool {
	name = cmp.Or(directiveAliases[name], name)
	return slices.Contains(secretFlags, name) ||
		slices.Contains([]string{"cluster-secret", "pass", "tls-key-file-pass", "tls-client-key-file-pass"}, name)
}

var (
	// urlCredentials matches the user name and password of a URL.
	urlCredentials = regexp.MustCompile(`(?s)://(.*)@`)
	// s3Query matches the query of an S3 URL, in which other tools accept credentials, and captures the rest.
	s3Query = regexp.MustCompile(`(?s)(s3://[^?]*\?).*`)
	// userRules matches the value of a node's --user flag and captures the ACL rules that follow the user name.
	userRules = regexp.MustCompile(`(?s)^\s*\S+\s(.*)`)
)

// HideURLCredentials removes the credentials of any URL in args from an error message. Many errors quote a misplaced
// argument, such as a URL where a file is expected, or only the value of an argument of the form NAME=VALUE.
func HideURLCredentials(message string, args []string) string {
	var values []string
	for _, arg := range args {
		_, value, _ := strings.Cut(arg, "=")
		values = append(values, arg, value)
	}
	for _, arg := range values {
		hidden := s3Query.ReplaceAllString(urlCredentials.ReplaceAllString(arg, "://***@"), "$1***")
		if hidden != arg {
			message = strings.NewReplacer(terminal.Quote(arg), hidden, strconv.Quote(arg), hidden, arg, hidden,
				filepath.Clean(arg), hidden).Replace(message)
		}
	}
	return message
}

// secretSpan returns the byte range of the secret in arg, or an empty range if there is none. A secret is the value of
// a secret flag, the ACL rules in --user, or the credentials in a URL. The previous argument is needed to recognize the
// form `--flag value`.
func secretSpan(previous, arg string) (start, end int) {
	if previous == "-a" {
		return 0, len(arg)
	}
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
	case strings.HasPrefix(arg, "-a"):
		return len("-a"), len(arg)
	case flag == "user":
		pattern = userRules
	}
	if match := pattern.FindStringSubmatchIndex(arg[start:]); match != nil {
		return start + match[2], start + match[3]
	}
	return 0, 0
}

// HideSecretArgs overwrites the secrets in args, which is the command line, because ps shows it to every user. The
// strings in os.Args point into the memory that ps reads, so each is replaced with a copy before the original is
// overwritten.
//
// A secret is still visible for the few milliseconds before this function runs, and its length stays visible
// afterwards. Passing the secret in a file or an environment variable avoids both leaks.
func HideSecretArgs(args []string) {
	for i := 1; i < len(args); i++ {
		original := args[i]
		start, end := secretSpan(args[i-1], original)
		args[i] = strings.Clone(original)
		copy(unsafe.Slice(unsafe.StringData(original), len(original))[start:end], strings.Repeat("*", end-start))
	}
}
