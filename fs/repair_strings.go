package fs

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// nulReplacement has one byte, so a repaired string fits where the old one was.
const nulReplacement = "?"

// replaceNULs repairs the name of the extended attribute r.Name. Without a name it repairs a symbolic link's target.
func (r *repair) replaceNULs(ctx context.Context) (bool, error) {
	if _, err := r.ss.nodes.load(ctx, r.n); errors.Is(err, errors.KindStale) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	in, replace := r.t.edit(r.n), r.renameXattr
	if r.Name == "" {
		replace = rewriteTarget
	}
	if changed, err := replace(in, r.t.vdisk(ctx, r.n)); err != nil || !changed {
		return false, err
	}
	r.ss.stampChange(in, false)
	return true, r.t.commit(ctx)
}

func rewriteTarget(in *layout.Inode, v layout.Blocks) (changed bool, err error) {
	if !in.IsSymlink() {
		return false, nil
	}
	old, inline := in.Inline, in.Flags&layout.FlagInline != 0
	if !inline {
		if old, err = v.Get(0); err != nil {
			return false, err
		}
	}
	fresh := append(bytes.ReplaceAll(old[:in.Size], []byte{0}, []byte(nulReplacement)), old[in.Size:]...)
	if inline {
		in.Inline = fresh
	} else {
		v.Put(0, fresh)
	}
	return !bytes.Equal(old, fresh), nil
}

// renameXattr keeps the value. If the new name is taken, the name ends with a number.
func (r *repair) renameXattr(in *layout.Inode, v layout.Blocks) (changed bool, err error) {
	value, err := in.XattrGet(v, r.Name)
	if errors.Is(err, errors.KindNoAttr) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if err := in.XattrRemove(v, r.Name); err != nil {
		return false, err
	}
	base := strings.ReplaceAll(r.Name, "\x00", nulReplacement)
	for name, i := base, 1; ; i++ {
		if _, taken := in.XattrSize(name); !taken {
			return true, xattrSet(r.t, r.n, in, v, name, value, 0)
		}
		suffix := fmt.Sprint(i)
		name = base[:min(len(base), layout.XattrNameMax-len(suffix))] + suffix
	}
}
