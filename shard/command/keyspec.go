package command

// unknown reports whether the key spec has no rule for finding its keys.
func (s *KeySpec) unknown() bool {
	return s.Begin == Begin{} && s.Find == Find{}
}

// needsFinder reports whether the key specs alone cannot determine the command's keys and their access flags.
func (s *Spec) needsFinder() bool {
	for i := range s.Keys {
		if s.Keys[i].unknown() || s.Keys[i].insufficient() {
			return true
		}
	}
	return false
}

// insufficient reports whether the key spec is flagged Incomplete (it misses some keys) or VariableFlags (its access
// flags depend on the arguments).
func (s *KeySpec) insufficient() bool { return s.Access&(Incomplete|VariableFlags) != 0 }

// plainRange reports whether the key spec is a range that starts at a fixed index.
func (s *KeySpec) plainRange() bool {
	return s.Begin.Index > 0 && !s.Find.ByCount
}

// fixedKey returns the position of the key if the command always takes exactly one key at a fixed position, and 0
// otherwise.
func (s *Spec) fixedKey() int {
	if len(s.Keys) != 1 {
		return 0
	}
	spec := &s.Keys[0]
	if !spec.plainRange() || spec.Find.Last != 0 || spec.Access&(NotKey|Incomplete) != 0 {
		return 0
	}
	return spec.Begin.Index
}

// legacyKeys is the single key range that COMMAND INFO reported before Redis had key specs. last is an absolute
// position, or counts from the end if it is negative.
type legacyKeys struct{ first, last, step int }

// legacy merges the key specs into a single range. movable reports whether there are keys outside that range.
func (s *Spec) legacy() (keys legacyKeys, movable bool) {
	if len(s.Keys) == 0 {
		return legacyKeys{}, false
	}
	if first := &s.Keys[0]; len(s.Keys) == 1 && first.plainRange() {
		keys = legacyKeys{first.Begin.Index, first.lastPos(), first.Find.Step}
		return keys, first.Access&Incomplete != 0
	}
	for i := range s.Keys {
		spec := &s.Keys[i]
		if !spec.plainRange() || spec.Find.Step != 1 || !keys.adjoins(spec) {
			movable = true
			continue
		}
		movable = movable || spec.Access&Incomplete != 0
		if keys.first == 0 {
			keys = legacyKeys{spec.Begin.Index, spec.lastPos(), 1}
			continue
		}
		// A position relative to the end counts as later than any absolute position.
		if keys.last >= 0 && (spec.lastPos() < 0 || spec.lastPos() > keys.last) {
			keys.last = spec.lastPos()
		}
	}
	return keys, movable || keys.first == 0
}

// adjoins reports whether spec starts immediately after the range k, or k is empty.
func (k legacyKeys) adjoins(spec *KeySpec) bool {
	return k.first == 0 || spec.Begin.Index == k.last+1
}

// lastPos returns the position of the last key. A negative result counts from the end.
func (s *KeySpec) lastPos() int {
	if s.Find.Last >= 0 {
		return s.Begin.Index + s.Find.Last
	}
	return s.Find.Last
}
