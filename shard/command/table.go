package command

import (
	"fmt"

	"github.com/troupedb/troupe/shard/reply"
)

// Info is a row in its place in a Table.
type Info struct {
	*Spec
	ID       int    // its place in the Table, of this process alone
	Number   uint16 // the row's
	Parent   *Info  // the container, for a subcommand
	FullName string // "get", "config|get"
	// KeyPos is where the command's only key stands, always; 0 where that
	// cannot be said without Keys.
	KeyPos int

	cats     Category
	legacy   legacyKeys
	find     keyFinder // what specs cannot say; nil: they suffice
	children []*Info   // in the order of Subs
	subs     nameIndex
}

// Subs are the subcommands of a container in the order of its row.
func (i *Info) Subs() []*Info { return i.children }

// Categories are the row's, computed once.
func (i *Info) Categories() Category { return i.cats }

// Table is the commands that a node knows.
type Table struct {
	all      []*Info // by ID
	byNumber []*Info // by Number, nil: no such command
	top      []*Info // commands that clients can name, without subcommands
	names    nameIndex
	internal map[string]*Info
}

// NewTable joins lists of rows. IDs are given in the order of the lists, a
// subcommand's after its container's. It fails on two rows of one name and on a
// row that contradicts itself, and says which.
func NewTable(lists ...[]*Spec) (*Table, error) {
	count := 0
	for _, list := range lists {
		count += len(list)
	}
	t := &Table{names: newNameIndex(count), internal: map[string]*Info{}}
	for _, list := range lists {
		for _, spec := range list {
			if err := t.add(spec); err != nil {
				return nil, err
			}
		}
	}
	return t, t.indexByNumber()
}

// MaxNumber bounds the numbers of commands.
const MaxNumber = 1<<11 - 1

// number finds out which command has which number.
func (t *Table) indexByNumber() error {
	t.byNumber = make([]*Info, 1)
	for _, info := range t.all {
		for int(info.Number) >= len(t.byNumber) {
			t.byNumber = append(t.byNumber, nil)
		}
		if other := t.byNumber[info.Number]; other != nil {
			return fmt.Errorf("command %q: has the number of %q", info.FullName, other.FullName)
		}
		if info.Number != 0 {
			t.byNumber[info.Number] = info
		}
	}
	for _, info := range t.all {
		if info.Number == 0 {
			info.Number = uint16(len(t.byNumber))
			t.byNumber = append(t.byNumber, info)
		}
	}
	if len(t.byNumber) > MaxNumber+1 {
		return fmt.Errorf("a command has the number %d, and %d is the last one", len(t.byNumber)-1, MaxNumber)
	}
	return nil
}

// Numbered is the command with this number, nil if the table has none.
func (t *Table) ByNumber(n uint64) *Info {
	if n >= uint64(len(t.byNumber)) {
		return nil
	}
	return t.byNumber[n]
}

// Numbers returns the numbers of all commands as a set for directory.Member.
func (t *Table) NumberSet() string {
	set := make([]byte, (len(t.byNumber)+7)/8)
	for n, info := range t.byNumber {
		if info != nil {
			set[n/8] |= 1 << (n % 8)
		}
	}
	return string(set)
}

func (t *Table) add(spec *Spec) error {
	info, err := t.register(spec, nil)
	if err != nil {
		return err
	}
	if spec.Flags&Internal != 0 {
		return t.addInternal(info)
	}
	if t.names.add(info) != nil {
		return fmt.Errorf("command %q: declared twice", spec.Name)
	}
	t.top = append(t.top, info)
	info.subs = newNameIndex(len(spec.Subs))
	for _, sub := range spec.Subs {
		child, err := t.register(sub, info)
		if err != nil {
			return err
		}
		if info.subs.add(child) != nil {
			return fmt.Errorf("command %q: declared twice", child.FullName)
		}
		info.children = append(info.children, child)
	}
	return nil
}

func (t *Table) addInternal(info *Info) error {
	if len(info.Spec.Subs) > 0 {
		return fmt.Errorf("command %q: an internal command has no subcommands", info.Name)
	}
	if t.internal[info.Name] != nil {
		return fmt.Errorf("command %q: declared twice", info.Name)
	}
	t.internal[info.Name] = info
	return nil
}

// enter checks row and gives it the next ID.
func (t *Table) register(spec *Spec, parent *Info) (*Info, error) {
	info := &Info{Spec: spec, ID: len(t.all), Number: spec.Number, Parent: parent}
	var container *Spec
	if parent != nil {
		container = parent.Spec
	}
	info.FullName = spec.FullName(container)
	if err := spec.check(container); err != nil {
		return nil, fmt.Errorf("command %q: %w", info.FullName, err)
	}
	info.cats = spec.Categories()
	info.legacy, _ = spec.legacy()
	info.KeyPos = spec.fixedKey()
	info.find = keyFinders[info.FullName]
	if info.find == nil && spec.needsFinder() {
		return nil, fmt.Errorf("command %q: has key specs that do not suffice, and no key finder", info.FullName)
	}
	t.all = append(t.all, info)
	return info, nil
}

// Lookup finds a command by its name in any case, or answers nil. It finds
// containers, but neither subcommands nor internal commands.
func (t *Table) Lookup(name []byte) *Info { return t.names.find(name) }

// Sub finds a subcommand of i by its word in any case, or answers nil.
func (i *Info) Sub(name []byte) *Info { return i.subs.find(name) }

// Internal finds an internal command, or answers nil.
func (t *Table) Internal(name string) *Info { return t.internal[name] }

// ByID is the command with this ID, 0 <= id < Len().
func (t *Table) ByID(id int) *Info { return t.all[id] }

// Len is how many commands there are, subcommands and internal ones included.
func (t *Table) Len() int { return len(t.all) }

// All are all commands in the order of their IDs. The caller must not change it.
func (t *Table) All() []*Info { return t.all }

// Top are the commands that clients can name, without subcommands, in the order
// of their IDs. The caller must not change it.
func (t *Table) Top() []*Info { return t.top }

// Resolve finds what args, at least one word, ask for, and checks their number.
// The error is the answer for the client. Info is nil if there is no such command.
func (t *Table) Resolve(args [][]byte) (*Info, reply.Error) {
	info := t.Lookup(args[0])
	if info == nil {
		return nil, reply.UnknownCommand(args)
	}
	if len(info.children) > 0 && len(args) > 1 {
		sub := info.Sub(args[1])
		if sub == nil {
			return nil, reply.UnknownSubcommand(string(args[0]), args[1])
		}
		info = sub
	}
	if !info.AcceptsArgCount(len(args)) {
		return info, reply.WrongArity(info.FullName)
	}
	return info, ""
}

// Named finds a command by its full name ("get", "config|get") in any case, as
// COMMAND INFO does, or answers nil.
func (t *Table) ByFullName(full []byte) *Info {
	for i, c := range full {
		if c != '|' {
			continue
		}
		info := t.Lookup(full[:i])
		if info == nil {
			return nil
		}
		return info.Sub(full[i+1:])
	}
	return t.Lookup(full)
}
