// Keeps the error categories of Boost.System private to the binary that links Cairn. Boost exports
// them whatever the compiler's options say. So in a plugin, those of a host with another version of
// Boost would replace them, and error codes would compare wrongly.
//
// The linker hides a symbol if any object file does. -Bsymbolic would work too, but it would also
// split a shared library's own variables from the copies that its program has of them.
#pragma once

#if defined(__ELF__)
#define CAIRN_HIDE_SYMBOL(name) asm(".weak " name "\n.hidden " name)
CAIRN_HIDE_SYMBOL("_ZTVN5boost6system12system_errorE");
CAIRN_HIDE_SYMBOL("_ZTVN5boost6system14error_categoryE");
CAIRN_HIDE_SYMBOL("_ZTVN5boost6system6detail12std_categoryE");
CAIRN_HIDE_SYMBOL("_ZTVN5boost6system6detail21system_error_categoryE");
CAIRN_HIDE_SYMBOL("_ZTVN5boost6system6detail22generic_error_categoryE");
CAIRN_HIDE_SYMBOL("_ZN5boost6system6detail17system_cat_holderIvE8instanceE");
CAIRN_HIDE_SYMBOL("_ZN5boost6system6detail18generic_cat_holderIvE8instanceE");
#undef CAIRN_HIDE_SYMBOL
#endif
