# The classification task of PASCAL VOC 2007 (Everingham et al., 2010), with its official split. Each label has its own boxes as masks.
#
# Download both archives from http://host.robots.ox.ac.uk/pascal/VOC/voc2007/, unpack them into one folder, and copy this file into VOCdevkit/VOC2007.
#
# Three things differ from most published results: `val` is held out for validation, objects that are marked `difficult` count like any other, and
# the average precision is not interpolated.
name: voc
question: Do boxes help a linear probe to recognize the 20 kinds of objects of PASCAL VOC?
seed: 1

model: dinov2_small
weights: facebook/dinov2-small
trainable_layers: head
trials_per_arm: 1

experiments:
  - name: voc
    data:
      images: JPEGImages/*.jpg
      patients: none
      annotations: Annotations
      labels: all
      split: {training: ImageSets/Main/train.txt, validation: ImageSets/Main/val.txt, test: ImageSets/Main/test.txt}
      size: [224, 224]
    arms:
      - {name: baseline}
      - {name: recommended, mitigation: recommended}
