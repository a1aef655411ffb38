// Package syntax parses Lua 5.1. It resolves names and folds constants as it goes, and reports errors with the same
// messages as Lua's own parser.
//
// The line of a node is the line that Lua 5.1 reports if the node's operation fails. Lua takes that from the last token
// that it has read when it emits the instruction, so it is usually the line on which the node ends.
package syntax

// Expr is an expression. It is a pointer to one of the types from Constant to Function.
type Expr interface{ expr() }

// Stmt is a statement. It is a pointer to one of the types from Local to Break.
type Stmt interface {
	// FirstLine returns the line on which the statement begins.
	FirstLine() int
}

type exprNode struct{}

func (exprNode) expr() {}

type stmtNode struct{ firstLine int }

func (s *stmtNode) FirstLine() int { return s.firstLine }

// Variable is a local variable or a parameter.
type Variable struct {
	Name  string
	Owner *Function
	// These describe all uses of the variable, so they are final only when parsing has ended.
	Used     bool
	Assigned bool // It is the target of an assignment other than its declaration.
	Captured bool // An inner function uses it.
}

// Constant is nil, a bool, a float64 or a string. A number is never NaN.
type Constant struct {
	exprNode
	Value any
}

// Varargs is "...".
type Varargs struct{ exprNode }

// Name is a use of a variable.
type Name struct {
	exprNode
	Name     string
	Variable *Variable // nil for a global
	Line     int
}

// Index is Table[Key].
type Index struct {
	exprNode
	Table, Key Expr
	Line       int
}

// Call is Callee(Args), or Callee:Method(Args) if Method is not empty.
type Call struct {
	exprNode
	Callee           Expr
	Method           string
	Args             []Expr
	Line, MethodLine int
}

// First is the first value of a Call or of Varargs in parentheses. Parentheses around other expressions leave no node.
type First struct {
	exprNode
	Values Expr
}

// Unary applies "not", "-" or "#".
type Unary struct {
	exprNode
	Operator string
	Operand  Expr
	Line     int
}

// Binary applies a binary operator, which is spelled as in the source.
type Binary struct {
	exprNode
	Operator    string
	Left, Right Expr
	Line        int
}

// Table is a table constructor.
type Table struct {
	exprNode
	Fields []Field
}

// Field is an item of a table constructor.
type Field struct {
	Key   Expr // nil for an element of the list
	Value Expr
	Line  int
}

// Function is a function, or the main function of a chunk.
type Function struct {
	exprNode
	Parameters []*Variable // including "self" for a method
	IsVararg   bool
	// Arg is the variable "arg" that a function with variable arguments has, unless it is the main function. It holds a
	// table of those arguments unless the body uses "...".
	Arg         *Variable
	UsesVarargs bool
	Upvalues    []*Variable // the variables of enclosing functions that this function or an inner one uses
	Body        []Stmt
	Line        int // 0 for the main function
	LastLine    int
}

// Local declares variables.
type Local struct {
	stmtNode
	Variables []*Variable
	Values    []Expr
}

// LocalFunction declares a variable that is in scope in the function that initializes it.
type LocalFunction struct {
	stmtNode
	Variable *Variable
	Function *Function
}

// Assign is an assignment or a function statement. Each target is a Name or an Index.
type Assign struct {
	stmtNode
	Targets, Values []Expr
	Line            int
}

// CallStmt is a call whose results are discarded.
type CallStmt struct {
	stmtNode
	Call *Call
}

// Do is a block.
type Do struct {
	stmtNode
	Body []Stmt
}

// If is an if statement.
type If struct {
	stmtNode
	Branches []Branch
	Else     []Stmt
}

// Branch is the "if" or an "elseif" of an if statement.
type Branch struct {
	Condition Expr
	Body      []Stmt
	FirstLine int
}

// While is a while loop.
type While struct {
	stmtNode
	Condition Expr
	Body      []Stmt
}

// Repeat is a repeat loop. The variables of its body are in scope in its condition.
type Repeat struct {
	stmtNode
	Body      []Stmt
	Condition Expr
}

// NumericFor is a loop over numbers.
type NumericFor struct {
	stmtNode
	Variable           *Variable
	Start, Limit, Step Expr
	Body               []Stmt
	Line               int
}

// GenericFor is a loop over an iterator.
type GenericFor struct {
	stmtNode
	Variables []*Variable
	Values    []Expr
	Body      []Stmt
	Line      int
}

// Return is a return statement.
type Return struct {
	stmtNode
	Values []Expr
}

// Break is a break statement.
type Break struct{ stmtNode }

// IsOpen reports whether e yields any number of values when it ends a list.
func IsOpen(e Expr) bool {
	switch e.(type) {
	case *Call, *Varargs:
		return true
	}
	return false
}

// Truthy reports whether the constant is neither nil nor false.
func (c *Constant) Truthy() bool { return c.Value != nil && c.Value != false }

// ConstantOf returns the value of e if it is a constant of type T.
func ConstantOf[T any](e Expr) (value T, ok bool) {
	if c, isConstant := e.(*Constant); isConstant {
		value, ok = c.Value.(T)
	}
	return value, ok
}
