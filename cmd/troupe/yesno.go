package main

import (
	"errors"
	"strings"
)

// yesNo is a flag that takes what Redis's directives take.
type yesNo bool

func (v *yesNo) String() string {
	if *v {
		return "yes"
	}
	return "no"
}

func (v *yesNo) Set(text string) error {
	if text = strings.ToLower(text); text != "yes" && text != "no" {
		return errors.New("give yes or no")
	}
	*v = text == "yes"
	return nil
}

func (*yesNo) Type() string { return "yes" }
