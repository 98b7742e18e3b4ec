" Highlights the workflow language of clusterd.
if exists("b:current_syntax")
  finish
endif

syntax keyword flowKeyword case each in race try else fail undo after with as left right sleep signal
syntax keyword flowConstant true false null
syntax match flowType "\<\u\w*"
syntax match flowCall "\<\u\w*\ze\%(@\w\+\)\=("
syntax match flowNumber "\<\d\w*\%(\.\d\w*\)*\%([eE]\@<=[-+]\d\+\)\="
syntax match flowOperator "->\|??\|\.\.\.\|&&\|||\|[=!<>]=\|[-+*/%!<>?|]"

" These words are also valid names, so they count only where the grammar has them.
syntax match flowDeclaration "\<\%(process\|workflow\|type\|import\)\ze\s\+\u"
syntax match flowDeclaration "\<job\ze\s\+\a\w*\s*{"
syntax match flowKeyword "\<\%(if\|finally\)\>\%(\s*\%([=:,.)}]\|->\)\)\@!"
syntax match flowKeyword "\<do\ze\s*{"
syntax match flowKeyword "\<limit\ze\s\+\d"
syntax match flowKeyword "@\%(latest\>\|\d\+\)"
syntax match flowFunction "\<\%(len\|range\|contains\|split\|join\|flatten\|text\|now\|number\|unique\|min\|max\|sum\)\ze("

syntax match flowEscape contained "\\\%(u\x\{4}\|.\)"
syntax region flowString start=+"+ skip=+\\.+ end=+"+ oneline contains=flowEscape
syntax region flowString start=+"""+ end=+""""\@!+
syntax region flowFormat start=+\<f"+ skip=+\\.+ end=+"+ oneline contains=flowEscape,flowHole,flowBrace
syntax region flowHole contained matchgroup=flowEscape start="{" end="}" oneline contains=TOP
syntax match flowBrace contained "{{\|}}"
syntax match flowComment "#.*" contains=@Spell

highlight default link flowKeyword Keyword
highlight default link flowDeclaration Keyword
highlight default link flowConstant Constant
highlight default link flowType Type
highlight default link flowCall Function
highlight default link flowFunction Function
highlight default link flowNumber Number
highlight default link flowOperator Operator
highlight default link flowString String
highlight default link flowFormat String
highlight default link flowEscape SpecialChar
highlight default link flowBrace SpecialChar
highlight default link flowComment Comment

let b:current_syntax = "flow"
