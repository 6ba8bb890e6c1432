package console

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// TestDeclaredFieldsAreSent keeps the page's types from promising a field that no Go type has.
func TestDeclaredFieldsAreSent(t *testing.T) {
	declarations, err := os.ReadFile("overview.d.ts")
	if err != nil {
		t.Fatal(err)
	}
	sent := map[string]bool{}
	addJSONKeys(reflect.TypeFor[overview](), sent)
	fields := regexp.MustCompile(`(\w+)\??: `).FindAllStringSubmatch(string(declarations), -1)
	if len(fields) == 0 {
		t.Fatal("overview.d.ts declares no field")
	}
	for _, field := range fields {
		if !sent[field[1]] {
			t.Errorf("overview.d.ts declares %s, which the overview does not have", field[1])
		}
	}
}

func addJSONKeys(t reflect.Type, keys map[string]bool) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		addJSONKeys(t.Elem(), keys)
	case reflect.Struct:
		for field := range t.Fields() {
			if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key != "" || field.Anonymous {
				keys[key] = true
				addJSONKeys(field.Type, keys)
			}
		}
	}
}
