package command

// categoryNames is indexed by the bit number of a Category.
var categoryNames = [...]string{
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "array",
	"bitmap", "hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow",
	"blocking", "dangerous", "connection", "transaction", "scripting", "json",
	"bloom", "cuckoo", "cms", "topk", "tdigest", "timeseries", "search",
}

// CategoryNames returns the names of all ACL categories in Redis's order, without the '@'.
func CategoryNames() []string { return categoryNames[:] }

// AppendNames appends the names of the categories in c to dst, without the '@'.
func (c Category) AppendNames(dst []string) []string {
	for i, name := range categoryNames {
		if c&(1<<i) != 0 {
			dst = append(dst, name)
		}
	}
	return dst
}

// ParseCategory returns the category with the given name, which is case-insensitive and has no '@'. It returns 0 for an
// unknown name.
func ParseCategory(name []byte) Category {
	for i, known := range categoryNames {
		if equalFold(name, known) {
			return 1 << i
		}
	}
	return 0
}

// impliedCategories maps command flags to the categories that they imply.
var impliedCategories = [...]struct {
	flag Flag
	cat  Category
}{
	{Write, CatWrite},
	{Admin, CatAdmin | CatDangerous},
	{PubSub, CatPubSub},
	{Fast, CatFast},
	{Blocking, CatBlocking},
}

// Categories returns the command's ACL categories: those declared in the spec and those implied by its flags. Read-only
// scripting commands are not in @read, and every command that is not @fast is @slow. As in Redis, the flags of a
// module's command imply nothing.
func (s *Spec) Categories() Category {
	cats := s.ACL
	if s.Flags&Module != 0 {
		return cats
	}
	for _, implied := range impliedCategories {
		if s.Flags&implied.flag != 0 {
			cats |= implied.cat
		}
	}
	if s.Flags&ReadOnly != 0 && cats&CatScripting == 0 {
		cats |= CatRead
	}
	if cats&CatFast == 0 {
		cats |= CatSlow
	}
	return cats
}
