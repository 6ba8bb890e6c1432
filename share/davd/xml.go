package davd

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

const (
	davSpace       = "DAV:"
	davDeclaration = ` xmlns:D="DAV:"`
	xmlSpace       = "http://www.w3.org/XML/1998/namespace"

	xmlBytesMax = 64 << 10
	// A reply repeats the namespace with each name, so both have a bound.
	xmlNamesMax       = 1024
	namespaceBytesMax = 256
)

// node is an XML element, or text if it has no name.
type node struct {
	name     xml.Name
	attrs    []xml.Attr // without the declarations of namespaces
	children []*node
	text     string
}

func davName(local string) xml.Name { return xml.Name{Space: davSpace, Local: local} }

func dav(local string, children ...*node) *node {
	return &node{name: davName(local), children: children}
}

func davText(local, text string) *node { return dav(local, &node{text: text}) }

// elements returns the children that are not text. n may be nil.
func (n *node) elements() []*node {
	if n == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.children), func(child *node) bool { return child.name.Local == "" })
}

// child returns the first child of that name in any namespace, or nil. n may be nil.
func (n *node) child(local string) *node {
	for _, child := range n.elements() {
		if child.name.Local == local {
			return child
		}
	}
	return nil
}

// value returns the text directly inside n, without the space around it.
func (n *node) value() string {
	var text strings.Builder
	for _, child := range n.children {
		text.WriteString(child.text)
	}
	return strings.TrimSpace(text.String())
}

// parseXML returns the root element, which must have the given name.
func parseXML(text []byte, root string) (*node, error) {
	document, err := readNodes(xml.NewDecoder(bytes.NewReader(text)))
	if err == nil && document.child(root) == nil {
		err = fmt.Errorf("the root element must be %s", root)
	}
	if err != nil {
		return nil, refusal{http.StatusBadRequest, "the XML is not valid: " + err.Error()}
	}
	return document.child(root), nil
}

// readNodes reads up to the end of the root element.
func readNodes(decoder *xml.Decoder) (*node, error) {
	open := []*node{{}}
	for names := 0; names <= xmlNamesMax; {
		token, err := decoder.Token()
		if err != nil {
			return nil, err
		}
		parent := open[len(open)-1]
		switch token := token.(type) {
		case xml.CharData:
			if len(token) > 0 {
				parent.children = append(parent.children, &node{text: string(token)})
			}
		case xml.StartElement:
			element, err := newElement(token)
			if err != nil {
				return nil, err
			}
			names += 1 + len(element.attrs)
			parent.children = append(parent.children, element)
			open = append(open, element)
		case xml.EndElement:
			open = open[:len(open)-1]
			if len(open) == 1 {
				return open[0], nil
			}
		}
	}
	return nil, fmt.Errorf("more than %d elements and attributes", xmlNamesMax)
}

// newElement refuses what encoding/xml lets through, but other clients' parsers would refuse in a reply.
func newElement(start xml.StartElement) (*node, error) {
	if !isValidName(start.Name) || start.Name.Space == xmlSpace {
		return nil, fmt.Errorf("the name or namespace of the element %q", start.Name.Local)
	}
	element := &node{name: start.Name}
	seen := map[xml.Name]bool{}
	for _, attr := range start.Attr {
		declaresPrefix := attr.Name.Space == "xmlns"
		switch {
		case declaresPrefix && attr.Value == "":
			return nil, errors.New("a prefix has an empty namespace")
		case declaresPrefix || attr.Name == xml.Name{Local: "xmlns"}:
		case seen[attr.Name] || !isValidName(attr.Name):
			return nil, fmt.Errorf("the name or namespace of the attribute %q", attr.Name.Local)
		default:
			seen[attr.Name] = true
			element.attrs = append(element.attrs, attr)
		}
	}
	return element, nil
}

func isValidName(name xml.Name) bool {
	isReserved := name.Local == "xmlns" || name.Space == "http://www.w3.org/2000/xmlns/"
	if isReserved || len(name.Space) > namespaceBytesMax || strings.Contains(name.Local, ":") {
		return false
	}
	_, err := xml.NewDecoder(strings.NewReader("<" + name.Local + "/>")).RawToken()
	return err == nil
}

// document returns n as a root element.
func (n *node) document() []byte {
	var out bytes.Buffer
	n.encode(&out, davDeclaration)
	return out.Bytes()
}

// encode gives WebDAV's own elements the prefix D, which Windows needs and xml.Encoder cannot write.
func (n *node) encode(out *bytes.Buffer, declaration string) {
	if n.name.Local == "" {
		_ = xml.EscapeText(out, []byte(n.text)) // a Buffer does not fail
		return
	}
	tag := n.name.Local
	if n.name.Space == davSpace {
		tag = "D:" + tag
	}
	out.WriteString("<" + tag + declaration)
	if n.name.Space != davSpace {
		encodeAttr(out, "xmlns", n.name.Space)
	}
	for i, attr := range n.attrs {
		switch attr.Name.Space {
		case "":
			encodeAttr(out, attr.Name.Local, attr.Value)
		case xmlSpace:
			encodeAttr(out, "xml:"+attr.Name.Local, attr.Value)
		default:
			encodeAttr(out, fmt.Sprint("xmlns:a", i), attr.Name.Space)
			encodeAttr(out, fmt.Sprintf("a%d:%s", i, attr.Name.Local), attr.Value)
		}
	}
	if len(n.children) == 0 {
		out.WriteString("/>")
		return
	}
	out.WriteString(">")
	for _, child := range n.children {
		child.encode(out, "")
	}
	out.WriteString("</" + tag + ">")
}

func encodeAttr(out *bytes.Buffer, name, value string) {
	out.WriteString(" " + name + `="`)
	_ = xml.EscapeText(out, []byte(value))
	out.WriteString(`"`)
}

// beginXML sends the status and the XML declaration.
func beginXML(w http.ResponseWriter, status int) {
	w.Header().Set("Content-Type", "text/xml; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, xml.Header) // the next write reports a failure
}

func sendXML(w http.ResponseWriter, status int, root *node) error {
	beginXML(w, status)
	_, err := w.Write(root.document())
	return err
}
