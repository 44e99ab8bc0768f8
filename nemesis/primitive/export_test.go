package primitive

var KeepsQuorum = keepsQuorum

// A SelectorTraits shows the properties of a selector.
type SelectorTraits struct {
	Word        string
	Keeps, Real bool
}

func AllSelectors() (all []SelectorTraits) {
	for _, s := range selectors {
		all = append(all, SelectorTraits{s.word, s.keeps, s.real})
	}
	return all
}
