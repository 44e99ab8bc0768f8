package bugreport

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
)

// images returns the path of each node's crash image in the run's directory, if the failure was found with those.
func (r *Report) images() map[string]string {
	if _, ok := r.run.Info.ImageFailureOf(r.failure); !ok {
		return nil
	}
	images := map[string]string{}
	for _, image := range r.failure.Data {
		if isImage, _ := path.Match("nodes/*/image-*", image); isImage && fs.ValidPath(image) {
			images[path.Base(path.Dir(image))] = image
		}
	}
	return images
}

// copyImages copies the crash images of a cluster to images/NODE in dir. That of a single server is only its data.
func (r *Report) copyImages(run fs.FS, dir string) error {
	images := r.images()
	if len(images) < 2 {
		return nil
	}
	for node, image := range images {
		if _, err := copyData(run, image, filepath.Join(dir, "images", node), false); err != nil {
			return fmt.Errorf("copy the crash image of %s: %w", node, err)
		}
	}
	return nil
}
