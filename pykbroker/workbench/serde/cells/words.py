"""The words that spreadsheets and data tools write for true, false, null and the months. All are in lower case."""

from functools import lru_cache
from typing import Final

_TRUE = (
    "true 1 -1 t yes y on wahr ja vrai oui verdadero sí si vero sì verdadeiro sim waar sant sann sand tosi kyllä "
    "prawda tak pravda ano igaz igen doğru evet adevărat da истина да істина αληθές αληθεσ 是 真 はい 참 예"
)
_FALSE = (
    "false 0 f no n off falsch nein faux non falso não onwaar nee falskt usann falsk nej nei epätosi ei fałsz nie "
    "nepravda ne hamis nem yanlış yanliş hayır fals nu ложь нет хибність ψευδές ψευδεσ 否 假 いいえ 거짓 아니요"
)
BOOLEANS: Final = {word.casefold(): words is _TRUE for words in (_TRUE, _FALSE) for word in words.split()}
NULLS: Final = frozenset({"null", "none", "nil", "na", "n/a", "#n/a", "<na>", "nan", "nat", "\\n"})

_MONTHS = (
    "january januar jänner janvier enero gennaio janeiro januari января январь ocak",
    "february februar février febrero febbraio fevereiro februari февраля февраль şubat",
    "march märz mrz mars marzo março maart mrt marts марта mart",
    "april avril abril aprile апреля апрель nisan",
    "may mai mayo maggio maio mei maj мая май mayıs",
    "june juni juin junio giugno junho июня июнь haziran",
    "july juli juillet julio luglio julho июля июль temmuz",
    "august août agosto augustus augusti августа ağustos",
    "september septembre septiembre settembre setembro сентября сентябрь eylül",
    "october oktober octobre octubre ottobre outubro октября октябрь ekim",
    "november novembre noviembre novembro ноября ноябрь kasım",
    "december dezember décembre diciembre dicembre dezembro desember декабря декабрь aralık",
)
_MONTHS_BY_LANGUAGE = {
    "croatian": "siječnja veljače ožujka travnja svibnja lipnja srpnja kolovoza rujna listopada studenoga prosinca",
    "czech": "ledna února března dubna května června července srpna září října listopadu prosince",
    "polish": "stycznia lutego marca kwietnia maja czerwca lipca sierpnia września października listopada grudnia",
}


@lru_cache(256)
def month_of(word: str, language: str | None = None) -> int | None:
    """Returns the number of the only month whose name starts with `word`, which has three letters or more.

    `language` excludes the other languages that use the same names for different months."""
    tables = [_MONTHS, *(names.split() for each, names in _MONTHS_BY_LANGUAGE.items() if language in (None, each))]
    months = {month for table in tables for month, names in enumerate(table, 1) if f" {word.lower()}" in f" {names}"}
    return months.pop() if len(months) == 1 and len(word) >= 3 else None
