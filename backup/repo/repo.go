package repo

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

const configBytesMax = 64 << 10

// Repository is an open repository. It is safe for concurrent use. The caller closes Target.
type Repository struct {
	Target     target.Target
	Address    target.Address
	ID         string
	Recipients archive.Recipients
}

// Config describes the config object.
func Config() format.Stored {
	return format.Stored{Name: format.Name{Kind: format.KindConfig}, Twice: true}
}

// At reports whether an address is to be opened as a repository, as opposed to a chain. A directory whose config is
// lost still counts if it has roots.
func At(a target.Address) bool {
	if a.Remote() {
		return true
	}
	for _, n := range Config().Copies() {
		file := filepath.Join(a.Path, n.String())
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.Size() <= configBytesMax {
			if b, _ := os.ReadFile(file); bytes.Contains(b, []byte(format.ConfigMagic)) {
				return true
			}
		}
	}
	roots, _ := os.ReadDir(filepath.Join(a.Path, format.KindRoot.Dir()))
	return slices.ContainsFunc(roots, func(e os.DirEntry) bool {
		_, ok := format.ParseName(path.Join(format.KindRoot.Dir(), e.Name()))
		return ok
	})
}

// Init creates a repository in an empty target.
func Init(ctx context.Context, t target.Target, a target.Address, to archive.Recipients) (*Repository, error) {
	found, err := foreignNames(ctx, t, a)
	if err != nil {
		return nil, err
	}
	if len(found) > 0 {
		return nil, errors.New(errors.KindNotEmpty, "%s is not empty: it has %q; give a new directory", a, found[0])
	}
	return create(ctx, t, a, to, newID())
}

// InitBeside creates a repository among other files, which no procedure touches. It takes the given id if that is valid.
func InitBeside(ctx context.Context, t target.Target, a target.Address, to archive.Recipients, id string) error {
	found, err := foreignNames(ctx, t, a)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(found, isOwnName); i >= 0 {
		return errors.New(errors.KindNotEmpty, "a repository needs the name %q; move that file out of %s", found[i], a)
	}
	if !format.IsID(id) {
		id = newID()
	}
	_, err = create(ctx, t, a, to, id)
	return err
}

func newID() string { return fmt.Sprintf("%08x", uint32(format.NewID())) }

// foreignNames lists the top of a target that is to become a repository, without hidden files and without what an
// interrupted create leaves.
func foreignNames(ctx context.Context, t target.Target, a target.Address) (names []string, _ error) {
	if _, err := Open(ctx, t, a); err == nil {
		return nil, errors.New(errors.KindExist, "%s is a repository already", a)
	}
	list, err := t.List(ctx, ".")
	for _, o := range list {
		if !strings.HasPrefix(o.Name, ".") && !strings.HasSuffix(o.Name, target.TemporarySuffix) &&
			o.Name != "lost+found" && (o.Name != fillerName || o.Size != fillerBytes) {
			names = append(names, o.Name)
		}
	}
	return names, err
}

// create writes the config last. The target is no repository until then.
func create(ctx context.Context, t target.Target, a target.Address, to archive.Recipients, id string,
) (*Repository, error) {
	r := &Repository{Target: t, Address: a, ID: id, Recipients: to}
	config, err := format.Config{ID: r.ID, Recipients: to.Texts()}.Encode()
	if err != nil {
		return nil, err
	}
	if err := r.KeepFiller(ctx); err != nil {
		return nil, err
	}
	if err := r.startManifest(ctx); err != nil {
		return nil, err
	}
	return r, r.Put(ctx, Config(), config)
}

// Open reads a repository's config.
func Open(ctx context.Context, t target.Target, a target.Address) (*Repository, error) {
	config, err := readConfig(ctx, t)
	if errors.Is(err, errors.KindNotExist) {
		return nil, noRepository(a)
	} else if err != nil {
		return nil, err
	}
	recipients, err := archive.ParseRecipients(config.Recipients)
	return &Repository{Target: t, Address: a, ID: config.ID, Recipients: recipients}, err
}

// Dial opens a target and its repository.
func Dial(ctx context.Context, a target.Address, o target.Options) (*Repository, error) {
	t, err := target.Open(ctx, a, o)
	if errors.Is(err, errors.KindNotExist) {
		return nil, noRepository(a)
	} else if err != nil {
		return nil, err
	}
	r, err := Open(ctx, t, a)
	if err != nil {
		t.Close()
	}
	return r, err
}

func noRepository(a target.Address) error {
	return errors.New(errors.KindNotExist, "%s has no config of a repository; check the path and that its disk is "+
		"mounted, or create the repository with dfs backup init", a)
}

func readConfig(ctx context.Context, t target.Target) (_ format.Config, failure error) {
	for _, n := range Config().Copies() {
		b, err := t.Get(ctx, n.String(), 0, configBytesMax)
		if err != nil && !isDamage(err) {
			return format.Config{}, err
		} else if err == nil {
			var config format.Config
			if config, err = format.DecodeConfig(b); err == nil {
				return config, nil
			}
		}
		if failure == nil || errors.Is(failure, errors.KindNotExist) {
			failure = err
		}
	}
	return format.Config{}, failure
}

// Command returns a dfs command on this repository, ready to be pasted.
func (r *Repository) Command(words string) string {
	return "dfs " + words + " " + escape.ShellWord(r.Address.String())
}
