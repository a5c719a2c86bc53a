#!/usr/bin/env python3
"""Prints the losses, weights and gradients that the authors' GroupDRO gives for the batches of `GroupMethodTests`.

Usage: PYTHONPATH=CLONE python scripts/golden/group_dro.py   (requires torch, and a clone of kohpangwei/group_DRO)
"""

from types import SimpleNamespace

import torch
from loss import LossComputer

torch.Tensor.cuda = lambda tensor: tensor
dataset = SimpleNamespace(n_groups=4, group_counts=lambda: torch.ones(4), group_str=str)
criterion = torch.nn.CrossEntropyLoss(reduction="none", label_smoothing=0.1)
computer = LossComputer(criterion, is_robust=True, dataset=dataset, alpha=1, step_size=0.5)
for step, groups in enumerate(torch.tensor([[0, 1, 2, 3, 3], [0, 0, 2, 2, 3]])):
    logits = (2 * torch.sin(torch.arange(10.0) + 10 * step)).reshape(5, 2).requires_grad_()
    loss = computer.loss(logits, groups // 2, groups)
    loss.backward()
    print([round(value, 5) for value in [loss.item(), *computer.adv_probs.tolist(), *logits.grad[:, 0].tolist()]])
