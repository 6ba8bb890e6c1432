package token

import "regexp"

// lineForm matches a token, or a beginning of one that is long enough to hold the secret.
var lineForm = regexp.MustCompile(`(?i)dfs1[a-z2-7]{28,}`)

// Redact hides the tokens in a message. A user may paste a token in place of any argument that a message quotes.
func Redact(text string) string { return lineForm.ReplaceAllLiteralString(text, "[a token]") }
