package syntax

func endsBlock(kind string) bool {
	return kind == "else" || kind == "elseif" || kind == "end" || kind == "until" || kind == eof
}

// block parses statements and then ends the scope of their variables.
func (p *parser) block() []Stmt {
	outer := len(p.scope.locals)
	list := p.statements()
	p.endScope(outer)
	return list
}

func (p *parser) statements() (list []Stmt) {
	outerDepth := p.descend()
	for last := false; !last && !endsBlock(p.kind); p.accept(";") {
		last = p.kind == "return" || p.kind == "break"
		depth := p.depth
		p.depth = 0
		list = append(list, p.statement())
		p.depth = max(p.depth, depth)
	}
	p.deepen()
	p.ascend(outerDepth)
	return list
}

// loopBody parses the body of a loop and its closing token. The variables of the body remain in scope.
func (p *parser) loopBody(end, opener string, line int) []Stmt {
	p.scope.loops++
	body := p.statements()
	p.scope.loops--
	p.close(end, opener, line)
	return body
}

func (p *parser) statement() Stmt {
	node, line := stmtNode{p.line}, p.line
	switch {
	case p.accept("if"):
		return p.ifStatement(node)
	case p.accept("do"):
		s := &Do{node, p.block()}
		p.close("end", "do", line)
		return s
	case p.kind == "while", p.kind == "repeat", p.kind == "for":
		outer := len(p.scope.locals)
		s := p.loop(node)
		p.endScope(outer)
		return s
	case p.accept("function"):
		return p.functionStatement(node)
	case p.accept("local"):
		return p.local(node)
	case p.accept("return"):
		if endsBlock(p.kind) || p.kind == ";" {
			return &Return{stmtNode: node}
		}
		return &Return{node, p.expressions()}
	case p.accept("break"):
		p.require(p.scope.loops > 0, "no loop to break")
		return &Break{node}
	}
	return p.callOrAssignment(node)
}

func (p *parser) ifStatement(node stmtNode) Stmt {
	s := &If{stmtNode: node}
	for more := true; more; more = p.accept("elseif") {
		branch := Branch{FirstLine: p.lastLine}
		branch.Condition = p.expression(0)
		p.expect("then")
		branch.Body = p.block()
		s.Branches = append(s.Branches, branch)
	}
	if p.accept("else") {
		s.Else = p.block()
	}
	p.close("end", "if", node.firstLine)
	return s
}

func (p *parser) loop(node stmtNode) Stmt {
	switch {
	case p.accept("while"):
		condition := p.expression(0)
		p.expect("do")
		return &While{node, condition, p.loopBody("end", "while", node.firstLine)}
	case p.accept("repeat"):
		return &Repeat{node, p.loopBody("until", "repeat", node.firstLine), p.expression(0)}
	}
	p.expect("for")
	first := p.expect(name)
	p.require(p.kind == "=" || p.kind == "," || p.kind == "in", "'=' or 'in' expected")
	variables := []*Variable{p.newVariable(first, loopRegisters)}
	if p.accept("=") {
		return p.numericFor(&NumericFor{stmtNode: node, Variable: variables[0]})
	}
	for p.accept(",") {
		variables = append(variables, p.newVariable(p.expect(name), loopRegisters+len(variables)))
	}
	p.expect("in")
	s := &GenericFor{stmtNode: node, Variables: variables, Line: p.line}
	s.Values = p.expressions()
	p.expect("do")
	s.Body = p.forBody(node, variables...)
	return s
}

// loopRegisters is the number of hidden variables in a for loop, which count toward maxLocals.
const loopRegisters = 3

func (p *parser) numericFor(s *NumericFor) Stmt {
	s.Start = p.expression(0)
	p.expect(",")
	s.Limit, s.Step = p.expression(0), (&Constant{Value: 1.0})
	if p.accept(",") {
		s.Step = p.expression(0)
	}
	p.expect("do")
	s.Line = p.lastLine
	s.Body = p.forBody(s.stmtNode, s.Variable)
	return s
}

func (p *parser) forBody(node stmtNode, variables ...*Variable) []Stmt {
	hidden := &Variable{}
	for range loopRegisters {
		p.declare(hidden)
	}
	p.declare(variables...)
	return p.loopBody("end", "for", node.firstLine)
}

func (p *parser) functionStatement(node stmtNode) Stmt {
	var target Expr = p.name()
	isMethod := false
	for !isMethod && (p.kind == "." || p.kind == ":") {
		isMethod = p.kind == ":"
		p.next()
		target = p.field(target)
	}
	markAssigned(target)
	return &Assign{node, []Expr{target}, []Expr{p.function(node.firstLine, isMethod)}, node.firstLine}
}

func markAssigned(target Expr) {
	if n, ok := target.(*Name); ok && n.Variable != nil {
		n.Variable.Assigned = true
	}
}

func (p *parser) local(node stmtNode) Stmt {
	if p.accept("function") {
		v := p.newVariable(p.expect(name), 0)
		p.declare(v)
		return &LocalFunction{node, v, p.function(p.line, false)}
	}
	s := &Local{stmtNode: node}
	for more := true; more; more = p.accept(",") {
		s.Variables = append(s.Variables, p.newVariable(p.expect(name), len(s.Variables)))
	}
	if p.accept("=") {
		s.Values = p.expressions()
	}
	p.declare(s.Variables...)
	return s
}

func (p *parser) callOrAssignment(node stmtNode) Stmt {
	target, parenthesized := p.primary()
	if call, ok := target.(*Call); ok {
		return &CallStmt{node, call}
	}
	s := &Assign{stmtNode: node}
	for {
		_, isCall := target.(*Call)
		p.require(!parenthesized && !isCall, "syntax error")
		markAssigned(target)
		s.Targets = append(s.Targets, target)
		if !p.accept(",") {
			break
		}
		if target, parenthesized = p.primary(); len(s.Targets) > maxLevels-p.levels {
			p.failLimit(p.scope.function, maxLevels-p.levels, "variables in assignment")
		}
	}
	p.expect("=")
	s.Values = p.expressions()
	s.Line = p.lastLine
	return s
}
