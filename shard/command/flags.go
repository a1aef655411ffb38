package command

// flagNames holds the names that COMMAND INFO prints, indexed by the bit number of a Flag. Flags with an empty name are
// hidden, as in Redis.
var flagNames = [...]string{
	"write", "readonly", "denyoom", "module", "admin", "pubsub", "noscript",
	"blocking", "loading", "stale", "skip_monitor", "skip_slowlog", "asking",
	"fast", "no_auth", "", "no_mandatory_keys", "no_async_loading", "no_multi",
	"movablekeys", "allow_busy",
}

// AppendNames appends the names that COMMAND INFO prints for f.
func (f Flag) AppendNames(dst []string) []string {
	for i, name := range flagNames {
		if f&(1<<i) != 0 && name != "" {
			dst = append(dst, name)
		}
	}
	return dst
}

// accessNames lists the key spec flags in the order in which COMMAND INFO prints them. That order starts with RO,
// whereas the KeyAccess constants start with RW.
var accessNames = [...]struct {
	access KeyAccess
	name   string
}{
	{RO, "RO"}, {RW, "RW"}, {OW, "OW"}, {RM, "RM"},
	{Access, "access"}, {Update, "update"}, {Insert, "insert"}, {Delete, "delete"},
	{NotKey, "not_key"}, {Incomplete, "incomplete"}, {VariableFlags, "variable_flags"},
}

// AppendNames appends the names that COMMAND prints for a.
func (a KeyAccess) AppendNames(dst []string) []string {
	for _, known := range accessNames {
		if a&known.access != 0 {
			dst = append(dst, known.name)
		}
	}
	return dst
}

// FullName returns the name used in error messages and by COMMAND, such as "get" or "config|get". For a subcommand,
// parent is its container command; otherwise parent is nil.
func (s *Spec) FullName(parent *Spec) string {
	if parent == nil {
		return s.Name
	}
	return parent.Name + "|" + s.Name
}

// CannotWrite reports whether the spec guarantees that the command changes nothing. If a response is lost, only such a
// command may be resent or reported as not executed. Checking the Write flag is not enough: EVAL, FCALL and PUBLISH
// lack it, and PFCOUNT is flagged ReadOnly even though it updates its key.
func (s *Spec) CannotWrite() bool { return s.Flags&(ReadOnly|Write|MayReplicate) == ReadOnly }

// AcceptsArgCount reports whether the command accepts argc arguments. The count includes the command name and, for a
// subcommand, the subcommand name.
func (s *Spec) AcceptsArgCount(argc int) bool {
	if s.Arity >= 0 {
		return argc == s.Arity
	}
	return argc >= -s.Arity
}
