/* Each action opens a dialog that says what will happen. Nothing is sent before it is confirmed. The request names the state that the
 * dialog described, and the leader refuses it if that has changed. */
import { actions, expectation, find, readSubject } from '/ui/actions.js';
import { el, icon } from '/ui/dom.js';
import { carryOut, working } from '/ui/results.js';
import { t } from '/ui/text.js';

const dialog = document.getElementById('dialog');

let current = null;  /* the open dialog's {action, name, label, expect, isSent, result} */
const detached = []; /* the same of dialogs that were closed before their result came */

function resultLine({ level, text, hint }) {
  const sign = level === 'working' ? icon('info', t('running')) : icon(level, t(level));
  return [sign, el('span', {}, text, hint ? el('small', {}, hint) : null)];
}

function tell(task, result) {
  task.result = result;
  if (task !== current) return;
  const confirm = dialog.querySelector('.confirm'), cancel = dialog.querySelector('.cancel');
  const line = result.level === 'working' ? { ...result, hint: t('notCancelled') } : result;
  dialog.querySelector('output').replaceChildren(...resultLine(line));
  dialog.querySelectorAll('select, input').forEach(field => field.disabled = !result.mayRetry);
  confirm.hidden = !result.mayRetry;
  cancel.textContent = t(result.mayRetry ? 'cancel' : 'close');
  cancel.focus();
}

async function send(task, before, chosen, onChange) {
  const { action, name, expect } = task;
  const report = result => {
    tell(task, result);
    onChange();
  };
  const request = {
    path: action.route.replace(/\{\w+\}/, name), body: { ...action.body?.(before), ...chosen, expect }, before, judge: action.result,
    read: () => readSubject(action, name),
  };
  task.isSent = true;
  tell(task, working());
  report(await carryOut(request, report));
}

/* Ask for confirmation. status: as the page shows it. onChange is called when there is news of the action. */
export async function begin(key, name, status, onChange) {
  const action = actions[key], shown = find(status, action.of, name);
  if (!shown) return;
  const subject = action.of === 'node' ? await readSubject(action, name).catch(() => null) ?? shown : shown;
  if (dialog.open) return;
  const task = current = { action, name, label: subject.rule ?? name, expect: expectation(action, name, status) };
  const names = { group: name, node: name, primary: subject.primary, leader: status.leader, rule: subject.rule };
  const [label, options, member] = action.choose?.(subject, status) ?? [];
  const choice = label && el('select', { id: 'choice' }, options.map(({ text, ...attributes }) => el('option', attributes, text)));
  const force = action.force && el('input', { type: 'checkbox', id: 'force' });
  const form = el('form', { method: 'dialog' },
    el('h2', { id: 'dialog-title' }, t(action.title), task.label ? el('small', {}, task.label) : null),
    el('ul', {}, t(action.text, names).split('|').concat(action.more?.(subject, status) ?? []).map(s => el('li', {}, s))),
    label ? el('p', { class: 'field' }, el('label', { for: 'choice' }, t(label)), choice) : null,
    force ? el('p', {}, el('label', {}, force, ' ', t(action.force))) : null,
    el('output', { 'aria-live': 'polite' }),
    el('div', { class: 'buttons' }, el('button', { class: 'cancel', value: 'cancel' }, t('cancel')),
      el('button', { type: 'button', class: `confirm ${action.isGrave ? 'grave' : ''}` }, t(action.title))));
  form.querySelector('.confirm').addEventListener('click', () =>
    send(task, subject, { ...choice?.value && { [member]: choice.value }, ...force?.checked && { force: true } }, onChange));
  dialog.onclose = () => {
    if (task.result?.level === 'working') detached.push(task);
    if (current === task) current = null;
    if (!document.activeElement.closest('main, dialog[open]')) document.getElementById('page').focus(); /* its button is gone */
    onChange();
  };
  dialog.replaceChildren(form);
  dialog.showModal();
}

/* Withdraws the open dialog's offer once it no longer describes this status. */
export function review(status) {
  if (!current || current.isSent || current.result) return;
  if (JSON.stringify(expectation(current.action, current.name, status)) !== JSON.stringify(current.expect))
    tell(current, { level: 'warning', text: t('outdated') });
}

/* The progress or result of the actions whose dialogs were closed early; null when there are none. */
export function resultList() {
  const row = ({ action, label, result }, i) => el('li', {}, el('b', {}, `${t(action.title)} ${label}`), el('output', {}, resultLine(result)),
    result.level === 'working' ? null : el('button', { type: 'button', class: 'small', 'data-dismiss': i }, t('close')));
  return detached.length === 0 ? null
    : el('section', { class: 'card results', 'data-key': 'results' }, el('h2', {}, t('results')), el('ul', {}, detached.map(row)));
}

export const dismiss = index => detached.splice(index, 1);
